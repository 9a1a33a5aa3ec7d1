import Logging
import ZooKeeper
import _ZooKeeperMutex

/// The wait of a task that holds other locks. If the wait is long, it checks once for a deadlock and logs it.
package final class NestedWait: Sendable {
    /// How long a task waits before the check. Tests bind a shorter delay.
    @TaskLocal package static var checkDelay = Duration.seconds(10)

    /// The most recent check of any wait in this process.
    private static let lastCheck = Locked<Task<Void, Never>?>(nil)

    private struct State {
        var timer: TimerThread.ID?
        var check: Task<Void, Never>?
        var isEnded = false
    }

    /// The znodes to list in the waiter's record.
    let holding: [NodePath]
    private let paths: [NodePath]
    private let state = Locked(State())

    /// Returns `nil` if the task holds nothing. Otherwise, ``end()`` must be called when the wait has ended.
    init?(for paths: [NodePath], on client: ZooKeeperClient, holding nodes: [NodePath]) {
        holding = HoldingList.limited(nodes)
        self.paths = paths
        guard !holding.isEmpty else { return nil }
        guard client.configuration.logger.logLevel <= .warning else { return }
        let timer = TimerThread.shared.schedule(at: .now + Self.checkDelay) { [self] in startCheck(client) }
        state.withLock { $0.timer = timer }
    }

    func end() {
        let (timer, check) = state.withLock { state in
            state.isEnded = true
            return (state.timer.take(), state.check.take())
        }
        if let timer { TimerThread.shared.cancel(timer) }
        check?.cancel()
    }

    /// Queues a check behind the process's earlier ones. Checks run one at a time, so that many slow waits cannot flood
    /// the servers with reads.
    private func startCheck(_ client: ZooKeeperClient) {
        state.withLock { state in
            guard !state.isEnded else { return }
            state.check = Self.lastCheck.withLock { last in
                last = Task { [self, previous = last] in
                    await previous?.value
                    if !Task.isCancelled { await check(client) }
                }
                return last
            }
        }
    }

    /// Logs a warning for each deadlock that this wait is part of.
    private func check(_ client: ZooKeeperClient) async {
        // Ignore errors. The wait itself reports any that affect it.
        let deadlocks = try? await DeadlockSearch.deadlocks(following: holding, awaited: paths, client)
        for deadlock in deadlocks ?? [] {
            // Recognize this wait by the lock that it requests, and the held znodes that its waiter's record lists.
            let own = deadlock.waits.first { paths.contains($0.lock) && $0.waiter.owner?.holding == holding }
            guard let own else { continue }
            client.configuration.logger.report(
                .warning,
                "a task is deadlocked; acquire nested locks in the same order everywhere, or use a multi-lock",
                metadata: ["zookeeper.lock.path": "\(own.lock)", "zookeeper.lock.deadlock": "\(deadlock)"])
        }
    }
}
