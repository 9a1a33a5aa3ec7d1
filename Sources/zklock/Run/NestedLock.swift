import ZooKeeper
import ZooKeeperLocks

/// A lock under which this zklock runs itself, according to its environment.
struct NestedLock: Hashable, Sendable {
    let path: NodePath
    /// The znode of the zklock that has started this one, directly or not.
    let node: NodePath

    /// Returns `nil` if that is no znode in a queue.
    private init?(node: Substring) {
        guard let node = try? NodePath(String(node)), let path = node.parent else { return nil }
        (self.path, self.node) = (path, node)
    }

    /// The variable with the znodes of all locks around, one a line.
    static let variable = "ZKLOCK_NODES"

    /// The locks around this zklock, the outermost first. A zklock of an earlier version leaves only `ZKLOCK_NODE`.
    static let all = [variable, "ZKLOCK_NODE"].compactMap { Environment[$0] }
        .flatMap { $0.split(separator: "\n").compactMap(NestedLock.init) }
        .reduce(into: [NestedLock]()) { if !$0.contains($1) { $0.append($1) } }

    /// The largest number of znodes of one path in ``variable``. Without a limit, a chain of jobs that each start the
    /// next one in the background would outgrow the environment.
    private static let mostPerPath = 100

    /// Returns the value of ``variable`` for a command that runs under one more lock.
    static func nodes(and node: String) -> String {
        let path = NestedLock(node: node[...])?.path
        let dropped = Set(all.filter { $0.path == path }.dropLast(mostPerPath - 1))
        return (all.filter { !dropped.contains($0) }.map(\.node.string) + [node]).joined(separator: "\n")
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
        // If something is wrong with the servers, the wait itself reports it.
        guard !names.isEmpty, let snapshot = try? await client.queue(of: path) else { return nil }
        let queue = NestedQueue(snapshot, enclosing: names)
        return queue.enclosingClaims.isEmpty ? nil : queue
    }

    /// Returns whether this zklock runs under a lock on `path`.
    static func isAround(on path: NodePath, _ client: ZooKeeperClient) async -> Bool {
        await queue(at: path, client) != nil
    }

    /// Rejects a run that excludes an enclosing run. For a semaphore with several permits, the outcome depends on the
    /// run's place in the queue; see ``waitsForItself(at:_:grace:claim:)``.
    ///
    /// - Returns: Whether the run may take the lock only if it is free, since it would wait for itself otherwise.
    /// - Throws: `LockError.wouldDeadlock` if the run would wait for itself in any case.
    static func check(_ plan: RunPlan, _ client: ZooKeeperClient) async throws(LockError) -> Bool {
        // A run that does not wait simply finds the lock taken.
        guard plan.timeout != .zero, let queue = await queue(at: plan.path, client) else { return false }
        switch plan.share {
        case .nobody, .permits(1, _): throw refusal(of: plan)
        case .readers:
            guard queue.enclosingClaims.allSatisfy({ $0 == .read }) else { throw refusal(of: plan) }
            // A writer that is ahead waits for the reader around. With a timeout, the wait ends in any case.
            return plan.timeout == nil
        case .permits(_, let former):
            // The former number applies until the path is changed.
            if former == 1, queue.snapshot.permits == 1 { throw refusal(of: plan) }
            return false
        }
    }

    /// How long a wait may depend on an enclosing run before it fails. This allows for a contender that only tries,
    /// and for an enclosing run that is about to end.
    static let grace = Duration.seconds(1)

    /// Follows the queue at `path` until it is clear whether a wait can end while the enclosing runs hold their locks.
    ///
    /// - Parameter claim: Returns the claim that has to become available.
    /// - Returns: `true` if the wait cannot end, and still cannot after `grace`. `false` if no enclosing run is in the
    ///   queue, the queue cannot be read, or the task is cancelled.
    static func waitsForItself(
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
                // Unlike a single request, the sequence outlasts a lost connection.
                var current = client.queueChanges(of: path).makeAsyncIterator()
                if let snapshot = try await current.next(), isBlocked(snapshot) { return true }
            }
        } catch {
            // The wait itself reports what is wrong.
        }
        return false
    }

    /// The reason why a nested run does not get a permit.
    static let lackOfPermits =
        "this command runs inside another zklock run (ZKLOCK_NODES), and would wait for itself because no permit can "
        + "be granted until that run ends"

    static func refusal(of plan: RunPlan) -> LockError {
        .wouldDeadlock(
            plan.path,
            "this command already runs under this lock (ZKLOCK_NODES) and would wait for itself: leave out zklock here"
        )
    }
}
