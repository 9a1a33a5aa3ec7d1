public import ZooKeeper

/// The queue of a lock at one moment.
public struct QueueSnapshot: Hashable, Sendable {
    /// The path of the lock.
    public var path: NodePath
    /// The contenders, in the order in which they are served. The first one holds the lock, or is about to learn that
    /// it does.
    public var entries: [QueueEntry]
    /// The names of children that are not contenders. Nobody waits for them.
    public var others: [String]
    /// The number of permits, if the lock is a semaphore.
    public var permits: Int?
    /// When ``holder`` began to hold, by the servers' clock, in milliseconds since 1970; `nil` if that is not known.
    /// The servers keep no history, so it is known in three cases only: nobody has come or gone since the holder came;
    /// the holder is the first contender ever at this path; or the holder of an exclusive lock came directly after a
    /// holder that had to wait itself. Only ``ZooKeeper/ZooKeeperClient/queue(of:)`` determines it.
    public var holdingSince: Int64?

    /// Creates a snapshot, for tests.
    public init(
        path: NodePath, entries: [QueueEntry] = [], others: [String] = [], permits: Int? = nil,
        holdingSince: Int64? = nil
    ) {
        self.path = path
        self.entries = entries
        self.others = others
        self.permits = permits
        self.holdingSince = holdingSince
    }

    /// The contender that holds the lock, or the first of those that do; `nil` if the lock is free.
    public var holder: QueueEntry? { entries.first }

    /// All contenders that hold, in order. Only readers and contenders of a semaphore can hold together.
    public var holders: ArraySlice<QueueEntry> {
        entries.prefix(Self.holderCount(of: entries.lazy.map(\.claim), permits: permits))
    }

    /// Returns how many contenders hold in a queue with these claims.
    static func holderCount(of claims: some Collection<Claim>, permits: Int?) -> Int {
        switch claims.first {
        case .read?: claims.prefix { $0 == .read }.count
        case .permits?: holders(of: permits ?? 0, among: claims)
        case .exclusive?, .write?: 1
        case nil: 0
        }
    }

    private static func holders(of permits: Int, among claims: some Collection<Claim>) -> Int {
        var left = permits
        let count = claims.prefix { claim in
            guard case .permits(let taken) = claim, taken <= left else { return false }
            left -= taken
            return true
        }.count
        return max(1, count)
    }

    /// The contenders that wait, in order.
    public var waiting: ArraySlice<QueueEntry> { entries.dropFirst(holders.count) }

    /// Returns the number of contenders ahead of the one with the znode `node`; `nil` if it is not in the queue.
    public func ahead(of node: NodePath) -> Int? {
        entries.firstIndex { $0.node == node }
    }

    /// Returns the contender with the given token; `nil` if there is none. Contenders whose token is not known
    /// (``QueueEntry/fencingToken``) are never returned.
    public func entry(with token: FencingToken) -> QueueEntry? {
        guard token.rawValue != 0 else { return nil }
        // The turn is not compared: only the process itself knows which turn it has with its znode.
        return entries.first { $0.fencingToken.rawValue == token.rawValue }
    }
}

/// A lock that somebody holds, without details of the contenders that wait.
public struct LockSummary: Hashable, Sendable {
    /// The path of the lock.
    public var path: NodePath
    /// The contender that holds the lock, or the first of those that do.
    public var holder: QueueEntry
    /// The number of contenders that wait. Those that hold together with ``holder`` do not count.
    public var waiting: Int

    /// Creates a summary, for tests.
    public init(path: NodePath, holder: QueueEntry, waiting: Int) {
        self.path = path
        self.holder = holder
        self.waiting = waiting
    }
}

/// The names of a lock's children, divided into contenders and others.
struct QueueNames: Hashable, Sendable {
    var contenders: [ContenderName]
    var others: [String]

    init(_ names: [String]) {
        contenders = []
        others = []
        for name in names {
            if let contender = ContenderName(name) { contenders.append(contender) } else { others.append(name) }
        }
        contenders.sort { $0.precedes($1) }
        others.sort()
    }
}
