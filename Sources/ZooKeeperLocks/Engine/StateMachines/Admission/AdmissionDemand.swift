import ZooKeeper

/// What a call needs from its session in order to enter a queue.
struct AdmissionDemand: Sendable {
    /// The path of the queue, or of the first one.
    var path: NodePath
    /// The total size of the call's ephemeral znodes; see ``Session/ephemeralSize(of:)``.
    var bytes: Int
    /// The share of the ``EntryWindow`` that the entry takes. An ordinary lock has a weight of 1.
    var weight: Int
    /// Whether the call waits for room instead of failing.
    var waits: Bool
    var caller: Caller
    /// Whether the call's znodes move to the ``EphemeralLedger`` and outlast its ticket, as those of a batch do.
    var outlastsTicket = false

    /// The locks that the calling task holds in the same client.
    struct Caller: Sendable {
        /// The number of bodies that enclose the call.
        var depth = 0
        /// The room that cannot become free before the call has ended.
        var heldBytes = 0
        /// Whether the caller holds a share of the requested lock. Only the queue can show whether such a call would
        /// deadlock, so it is never deferred.
        var holdsRequestedLock = false

        init() {}
    }

    init(path: NodePath, bytes: Int, weight: Int, waits: Bool, caller: Caller) {
        (self.path, self.bytes, self.weight, self.waits, self.caller) = (path, bytes, weight, waits, caller)
    }
}

/// Identifies a call's place in an ``AdmissionQueue`` and, once the call is admitted, its reservation.
struct AdmissionTicket: Hashable, Sendable {
    let key: UInt64
}

/// The reason why a call has not been admitted yet.
enum AdmissionObstacle: Hashable, Sendable {
    /// The session has no room for more ephemeral znodes.
    case noRoom
    /// Too many other calls are entering their queues.
    case backlog
    /// This many contenders of the session are already waiting for the same lock.
    case waiters(Int)
}
