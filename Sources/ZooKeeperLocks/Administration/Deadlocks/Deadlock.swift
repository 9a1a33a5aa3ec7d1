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
///
/// A cycle is reported even if one of its waits has a timeout, or runs in a child task that its body will cancel. A
/// `zklock run` is assumed to wait for every `zklock` that its command starts, even in the background. A cycle is
/// missed if one of its steps involves any of the following:
///
/// - A lease from `acquire()` or a batch claim, because neither is tied to a `withLock` body.
/// - A wait in an unstructured `Task`, which the enclosing body may or may not await. Child tasks are covered.
/// - A task that waits for a lock with per-process fairness, because the tasks share one record. A task that holds a
///   turn and waits for another kind of lock is covered.
/// - A wait in a Swift application for which the only enclosing lock is that of the `zklock run` that started it.
/// - A nested wait in another library.
/// - A lock outside the searched path, in another ensemble, or without read permission.
/// - A wait for something other than a lock's queue, such as a database row.
/// - A task that holds more than about a hundred locks, or waits for a very large multi-lock.
///
/// The check that a waiting task makes by itself follows the records from its own locks instead of searching the tree.
/// It reads a limited number of znodes, and finds only cycles whose clients all use the same chroot. Its warning has
/// the cycle in the metadata `zookeeper.lock.deadlock`.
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
