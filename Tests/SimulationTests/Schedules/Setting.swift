/// The parameters of a schedule: participants, delays and fault rates. All times are in milliseconds.
struct Setting: Hashable, Sendable {
    enum Recipe: Hashable, Sendable {
        case mutex
        /// The percentage of contenders that are writers, and the percentage of writers that downgrade.
        case readWrite(writers: Int, downgrades: Int)
        /// A semaphore with `permits` permits, where each contender requests between 1 and `most`.
        case semaphore(permits: Int, most: Int)
    }

    var members = 3
    var tick: Int64 = 500
    /// The number of ticks for which the leader and its followers tolerate silence from each other.
    var syncLimit: Int64 = 10
    /// The session timeout.
    var timeout: Int64 = 2000
    var clients = 3
    /// The number of clients whose contender znodes other clients cannot read.
    var privateClients = 0
    /// The number of clients whose records say that they take turns.
    var turnClients = 0
    /// If positive, each of those clients has up to this many tasks, which really take turns.
    var turnTasks = 0
    /// Whether a semaphore's waiters probe the front of the queue instead of listing it again.
    var probesFront = false
    /// The number of clients that send reads in place of `sync` until their first contender arrives. See `LeaseDemand`.
    var readingClients = 0
    /// The number of contenders. Several of them may share a client, and therefore a session.
    var contenders = 3
    /// How long faults are injected. After that, all contenders must finish.
    var length: Int64 = 20_000

    var clientDelay: ClosedRange<Int64> = 1...20
    /// The latency of each response to a client. Many responses can be in flight at a time. If `nil`, responses have
    /// the same delay as requests.
    var responseLatency: Int64?
    var memberDelay: ClosedRange<Int64> = 1...20
    /// The maximum delay before a client reconnects. If `nil`, it is 1/20 of the session timeout.
    var reconnectDelay: Int64?
    /// The mean interval between a client's unrelated requests. One in `backgroundWriteRatio` of them is a write.
    var backgroundRequestInterval: Int64?
    var backgroundWriteRatio = 8
    /// The extra delay of the leader's pings.
    var pingLateness: ClosedRange<Int64> = 0...0
    /// The delay between a ping and the follower's report of its active sessions to the leader.
    var relayLateness: ClosedRange<Int64> = 0...0

    /// Whether the clients' lease clocks are configured with the server's tick.
    var tickIsKnown = false
    /// Whether a client replaces its connection when a gap keeps its lease from being extended, as in production.
    var reconnectsAfterGap = true

    var meanArrivalTime: Int64 = 1000
    /// If set, the contenders of a client start one after another, usually immediately and otherwise after a pause with
    /// this mean. If `nil`, they start independently.
    var meanIdleTime: Int64?
    /// The number of consecutive uncontended acquisitions before a client uses the fast path. If `nil`, the production
    /// default applies.
    var fastPathThreshold: Int?
    var meanHoldTime: Int64 = 600
    /// The percentage of callers that wait only for a limited time.
    var timeoutPercent = 25
    /// The percentage of callers that do not wait at all.
    var tryLockPercent = 8
    var meanWaitTimeout: Int64 = 3000

    /// The percentage of requests that the server rejects as throttled.
    var throttled = 0

    // The mean interval between faults of each kind. `nil` disables the fault.
    var breaks: Int64?
    /// A client's connection temporarily stops delivering messages.
    var freezes: Int64?
    var freezeLength: Int64 = 1500
    var shortestFreeze: Int64 = 0
    /// A member is partitioned from the others.
    var partitions: Int64?
    var partitionLength: Int64 = 6000
    /// The minimum length of a partition. A partition shorter than the sync limit heals before any member leaves the
    /// quorum, and is called a stall.
    var shortestPartition: Int64 = 0
    /// A follower stops forwarding its clients' requests, and often their handshakes. This also makes clients leave a
    /// silent server early.
    var forwardingStalls: Int64?
    /// The leader's messages to a follower are delayed for about a session timeout. It cannot ping that follower, but
    /// still commits the writes that the follower forwards.
    var leaderStalls: Int64?
    /// A follower restarts, and omits or loses contenders' znodes because it replays its log incorrectly. The checker
    /// takes the leader's state for the truth, so do not combine this with a fault that causes an election.
    var faultyReplays: Int64?
    var crashes: Int64?
    var crashLength: Int64 = 2000
    /// The leader steps down, and another is elected.
    var elections: Int64?
    /// The leader is partitioned and is slow to notice that a new leader has been elected.
    var depositions: Int64?
    /// A client treats its session as expired while the session is still alive.
    var abandonments: Int64?
    /// An external client overwrites the data of a contender's znode.
    var externalWrites: Int64?
    /// An external client deletes a contender's znode, its witness or both.
    var deletions: Int64?
    /// The lock's path is removed whenever it is empty.
    var pathRemovals: Int64?
    /// The recipe that the contenders use.
    var recipe = Recipe.mutex
    /// The maximum delay before an eligible waiter is granted the lock, for schedules without faults. `nil` disables
    /// the check.
    var maxGrantDelay: Int64?
    /// The first sequence number that the path hands out.
    var firstSequence: Int32 = 0
}
