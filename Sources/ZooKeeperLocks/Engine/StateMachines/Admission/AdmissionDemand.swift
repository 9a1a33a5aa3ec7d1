import ZooKeeper

/// What a call needs from its session in order to enter a queue.
struct AdmissionDemand: Sendable {
    enum Kind: Sendable {
        case exclusive, shared
        /// A batch claim, which waits for no lock. The session counts its znodes itself once they are requested.
        case claim
    }

    /// The locks that the calling task holds in the same client.
    struct Caller: Sendable {
        /// The number of bodies that enclose the call.
        var depth = 0
        /// The room that cannot become free before the call has ended.
        var heldBytes = 0
        /// Whether the caller holds a share of the requested lock. Only the queue can show whether it would deadlock.
        var holdsRequestedLock = false
    }

    typealias Timeout = (length: Duration, end: Uptime)

    var kind: Kind
    /// The path of the queue, or of the first one.
    var path: NodePath
    /// The hash of that path's parent, if it is already known.
    var parentHash: Int?
    // Each waiting call stores this value, so the flags fill the padding of the optional above.
    /// Whether the call waits for room instead of failing.
    var waits = true
    /// Set for jobs and elections, which make few calls and must not wait for a backlog.
    var goesFirst = false
    /// Whether the call stays in the client while its queue is long, although no call has expired yet.
    var avoidsLongQueue = false
    /// Whether the call usually ends with another holder's result, so that one waiter in the queue is enough.
    var sharesResult = false
    /// The hash of each queue's path. If two paths collide, the client counts and orders their calls as if they were for
    /// one lock. That can delay a call, but does not affect exclusion, which the servers' queues decide.
    var locks = InlineBag<Int>()
    /// The total size of the call's ephemeral znodes; see `Session.ephemeralSize(of:)`.
    var bytes: Int
    /// The share of the ``EntryWindow`` that the entry takes.
    var weight = 1
    var timeout: Timeout?
    var caller = Caller()
}

/// The state of the session at the moment of a decision.
struct AdmissionConditions: Sendable {
    var now: Uptime
    /// The size of the ephemeral paths that no reservation covers.
    var countedBytes = 0
    /// The size of the watches that have subscribers.
    var watchedBytes = 0
    var writeLatency: Duration?
    var sessionTimeout: Duration
    var isConnected = true
}
