import ZooKeeper

@testable import ZooKeeperLocks

/// A simulated client with its session, connection and in-flight messages.
struct SmallClient {
    struct Watcher {
        var clientRequest: SmallRequest
        var name: Name
        /// Whether the watch was set on the current connection.
        var isCurrent = true
    }

    /// A unique session ID that encodes the client's index and its number of previous sessions.
    var session: UInt8
    var isConnected = true
    /// Stands in for the lease clock, which guarantees that the session expires only after this has become `false`.
    var leaseIsValid = true
    /// Requests that were sent but have not reached the server.
    var toServer: [SmallRequest] = []
    /// Responses and events that have not reached the client.
    var toClient: [SmallPacket] = []
    /// Requests for which the client has not received a response, in the order sent.
    var outstanding: [SmallRequest] = []
    /// Requests that are waiting for a connection.
    var parked: [SmallRequest] = []
    var watches: [Watcher] = []
    /// Watch requests that are waiting for the response to another contender's request. See `Session.joinWatch`.
    var watchSharers: [SmallRequest] = []
    /// The fast-path state, or `nil` if the fast path is disabled.
    var fastPath: UncontendedFastPath?
    /// Writes sent on a lost connection that the leader may still execute.
    var stragglers: [SmallRequest] = []
}

/// A simulated contender: the production state machine plus the state of its driver and its caller.
struct SmallContender {
    var machine: QueueMachine
    var client: Int
    var entry: UInt8 = 0
    var hasEntered = false
    var hasEnded = false
    var isInBody = false
    var isLost = false
    var hasEndedBody = false
    var hasDeparted = false
    var own: QueueMachine.OwnNode?
    /// The session in which the lock was granted.
    var session: UInt8 = 0
    /// Watches that are set but not yet confirmed to the contender. See `SmallWorld.Bounds.confirmsWatchesLate`.
    var unconfirmedWatches: [QueueOperation] = []
    var pauses: [(step: Int, pause: QueueMachine.Pause)] = []
}
