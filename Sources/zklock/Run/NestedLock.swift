import ZooKeeper
import ZooKeeperLocks

/// A lock held by an enclosing zklock process, as recorded in this process's environment.
struct NestedLock: Hashable, Sendable {
    let path: NodePath
    /// The znode of the zklock process that started this one, directly or indirectly.
    let node: NodePath

    /// Returns `nil` if `node` is not a valid znode path with a parent.
    private init?(node: Substring) {
        guard let node = try? NodePath(String(node)), let path = node.parent else { return nil }
        self.path = path
        self.node = node
    }

    /// The environment variable that lists the znodes of all enclosing locks, one per line.
    static let variable = "ZKLOCK_NODES"

    /// The enclosing locks, outermost first. Older versions of zklock set only `ZKLOCK_NODE`.
    static let all = [variable, "ZKLOCK_NODE"].compactMap { Environment[$0] }
        .flatMap { $0.split(separator: "\n").compactMap(NestedLock.init) }
        .reduce(into: [NestedLock]()) { if !$0.contains($1) { $0.append($1) } }

    /// The maximum number of znodes per lock path in ``variable``. Without a limit, a chain of jobs that each start the
    /// next one in the background would eventually exceed the size limit of the environment.
    private static let maximumNodesPerPath = 100

    /// Returns the value of ``variable`` for a child command, with `nodes` appended.
    static func nodes(and nodes: [String]) -> String {
        let paths = nodes.compactMap { NestedLock(node: $0[...])?.path }
        let dropped = Set(paths.flatMap { path in all.filter { $0.path == path }.dropLast(maximumNodesPerPath - 1) })
        return (all.filter { !dropped.contains($0) }.map(\.node.string) + nodes).joined(separator: "\n")
    }

    /// Returns the names of the enclosing runs' znodes that may be in the queue at `path`. The names are unique, so
    /// they identify a contender even if its run uses another chroot.
    static func names(at path: NodePath) -> Set<Substring> {
        Set(all.filter { $0.path.name == path.name }.map(\.node.name))
    }

    /// Reads the queue at `path` if an enclosing run is in it.
    ///
    /// The environment alone does not show that: the enclosing run may use other servers, or may have ended while a
    /// process that it started keeps running.
    private static func queue(at path: NodePath, _ client: ZooKeeperClient) async -> NestedQueue? {
        let names = names(at: path)
        // Ignore server errors here. The acquire call reports them.
        guard !names.isEmpty, let snapshot = try? await client.queue(of: path) else { return nil }
        let queue = NestedQueue(snapshot, enclosing: names)
        return queue.enclosingClaims.isEmpty ? nil : queue
    }

    /// Returns whether this zklock runs under a lock on `path`.
    static func isHeldByEnclosingRun(on path: NodePath, _ client: ZooKeeperClient) async -> Bool {
        await queue(at: path, client) != nil
    }

    /// Rejects a run that conflicts with an enclosing run. For a semaphore with several permits, the outcome depends on
    /// the run's queue position; see ``detectSelfDeadlock(at:_:grace:claim:)``.
    ///
    /// - Returns: `true` if the run may only try the lock without waiting, because waiting could deadlock.
    /// - Throws: `LockError.wouldDeadlock` if the run is certain to deadlock.
    static func check(_ plan: RunPlan, _ client: ZooKeeperClient) async throws(LockError) -> Bool {
        // A `--try` run cannot deadlock. It just finds the lock held.
        guard plan.timeout != .zero else { return false }
        for path in plan.otherPaths where await isHeldByEnclosingRun(on: path, client) { throw deadlockError(at: path) }
        guard let queue = await queue(at: plan.path, client) else { return false }
        switch plan.mode {
        case .exclusive, .permits(1, _): throw deadlockError(at: plan.path)
        case .shared:
            guard queue.enclosingClaims.allSatisfy({ $0 == .read }) else { throw deadlockError(at: plan.path) }
            // A writer ahead of us would be waiting for the enclosing reader. Waiting is safe only with a timeout.
            return plan.timeout == nil
        case .permits(_, let previous):
            // The previous permit count stays in effect until `zklock change` updates the path.
            if previous == 1, queue.snapshot.permits == 1 { throw deadlockError(at: plan.path) }
            return false
        }
    }

    /// How long an enclosing run may block a wait before the wait fails. The delay allows for a contender that is only
    /// trying the lock, and for an enclosing run that is about to exit.
    static let grace = Duration.seconds(1)

    /// Watches the queue at `path` to detect a wait that cannot finish while the enclosing runs hold their locks.
    ///
    /// - Parameter claim: Returns the claim that the caller is waiting for.
    /// - Returns: `true` if the wait is blocked and is still blocked after `grace`. `false` if no enclosing run is in
    ///   the queue, the queue cannot be read, or the task is cancelled.
    static func detectSelfDeadlock(
        at path: NodePath, _ client: ZooKeeperClient, grace: Duration = NestedLock.grace,
        claim: (QueueSnapshot) -> Claim
    ) async -> Bool {
        let names = names(at: path)
        guard !names.isEmpty else { return false }
        func isBlocked(_ snapshot: QueueSnapshot) -> Bool {
            NestedQueue(snapshot, enclosing: names).blocks(claim(snapshot), of: client.sessionID)
        }
        do {
            for try await snapshot in client.queueChanges(of: path) {
                if NestedQueue(snapshot, enclosing: names).enclosingClaims.isEmpty { break }
                guard isBlocked(snapshot) else { continue }
                try await Task.sleep(for: grace)
                // Read through `queueChanges` because, unlike a single request, it survives a connection loss.
                var current = client.queueChanges(of: path).makeAsyncIterator()
                if let snapshot = try await current.next(), isBlocked(snapshot) { return true }
            }
        } catch {
            // The wait itself reports the error.
        }
        return false
    }

    /// The message that explains why a nested run cannot get a permit.
    static let noPermitMessage =
        "this command is running inside another zklock run (see ZKLOCK_NODES) and would wait for itself, because "
        + "no permit can be granted until that run exits"

    static func deadlockError(at path: NodePath) -> LockError {
        .wouldDeadlock(
            path,
            "this command is already running under the same lock (see ZKLOCK_NODES) and would wait for itself: "
                + "remove the inner zklock"
        )
    }
}
