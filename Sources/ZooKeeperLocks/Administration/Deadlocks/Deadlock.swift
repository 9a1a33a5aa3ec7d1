public import ZooKeeper

/// A cycle of contenders that wait for each other. See <doc:Deadlocks>.
public struct Deadlock: Hashable, Sendable {
    /// One step of a cycle: a waiter, and the contender in the same queue that blocks it.
    public struct Wait: Hashable, Sendable {
        /// The contender that waits for ``lock``.
        public var waiter: QueueEntry
        /// The contender that ``waiter`` waits for. It is usually a holder, but can be an earlier waiter, such as a
        /// writer that is ahead of a reader.
        public var blocker: QueueEntry

        /// The path of the lock.
        public var lock: NodePath { waiter.lock }
    }

    /// The steps of the cycle. The blocker of each step cannot finish before the waiter of the next step is granted
    /// its lock, and the last step leads back to the first.
    public var waits: [Wait]
    /// The holder in the cycle that requested its lock last. Passing it to ``ZooKeeper/ZooKeeperClient/break(_:)``
    /// ends the cycle.
    public var victim: QueueEntry
}

extension Deadlock.Wait: CustomStringConvertible {
    /// The lock, and the owner and token of both contenders, sanitized for terminals and logs.
    public var description: String {
        "\(waiter), token \(waiter.fencingToken), waits for \(lock) behind \(blocker), token \(blocker.fencingToken)"
            .sanitized
    }
}

extension Deadlock: CustomStringConvertible {
    /// The steps of the cycle on one line, sanitized for terminals and logs.
    public var description: String { waits.map(\.description).joined(separator: "; ") }
}

/// The result of a search for deadlocks.
public struct DeadlockReport: Hashable, Sendable {
    /// The cycles that were found. Breaking the victim of each one ends all of them.
    public var deadlocks: [Deadlock]
    /// The paths whose children, or whose waiters' records, the client has no permission to read, sorted. A cycle that
    /// passes through one of them may be missing from ``deadlocks``.
    public var unreadable: [NodePath]
    /// Whether a search with a limit skipped some znodes.
    package var reachedLimit = false

    /// Creates a report, for tests.
    public init(deadlocks: [Deadlock] = [], unreadable: [NodePath] = []) {
        self.deadlocks = deadlocks
        self.unreadable = unreadable
    }
}
