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

    /// Returns the value of ``variable`` for a command that runs under one more lock. For each path, only the latest
    /// znode is kept.
    static func nodes(and node: String) -> String {
        let others = all.filter { $0.path != NestedLock(node: node[...])?.path }
        return (others.map(\.node.string) + [node]).joined(separator: "\n")
    }

    /// How a run is affected by a lock around it.
    private enum Effect { case none, onlyTries, neverGranted }

    private func effect(on plan: RunPlan, _ client: ZooKeeperClient) async -> Effect {
        // A run that does not wait simply finds the lock taken.
        guard path == plan.path, plan.timeout != .zero else { return .none }
        switch plan.share {
        case .nobody: return .neverGranted
        case .readers:
            guard ["__READ__", "__rlock__"].contains(where: { node.name.contains($0) }) else { return .neverGranted }
            // A writer that is ahead waits for the reader around. With a timeout, the wait ends in any case.
            return plan.timeout == nil ? .onlyTries : .none
        case .permits(1, _): return .neverGranted
        case .permits(_, replacing: 1):
            // The former number applies until the path is changed.
            return (try? await client.queue(of: path).permits) == 1 ? .neverGranted : .none
        case .permits: return .none
        }
    }

    /// Refuses a run that would wait for itself.
    ///
    /// This asks the servers: they may be others than those of the locks around, or such a lock may be over while what
    /// was started under it still runs.
    ///
    /// - Returns: Whether the run may take the lock only if it is free, since it would wait for itself otherwise.
    /// - Throws: `LockError.wouldDeadlock` if the run would wait for itself in any case.
    static func check(_ plan: RunPlan, _ client: ZooKeeperClient) async throws(LockError) -> Bool {
        var onlyTries = false
        for lock in all {
            let effect = await lock.effect(on: plan, client)
            guard effect != .none, await lock.isHeld(client) else { continue }
            if effect == .neverGranted { throw refusal(of: plan) }
            onlyTries = true
        }
        return onlyTries
    }

    /// Returns whether this zklock runs under a lock on `path`.
    static func isAround(on path: NodePath, _ client: ZooKeeperClient) async -> Bool {
        for lock in all where lock.path == path {
            if await lock.isHeld(client) { return true }
        }
        return false
    }

    private func isHeld(_ client: ZooKeeperClient) async -> Bool {
        // If something is wrong with the servers, the wait itself reports it.
        guard let stat = try? await client.exists(node) else { return false }
        return stat.ephemeralOwner != 0
    }

    static func refusal(of plan: RunPlan) -> LockError {
        .wouldDeadlock(
            plan.path,
            "this command already runs under this lock (ZKLOCK_NODES) and would wait for itself: leave out zklock here"
        )
    }
}
