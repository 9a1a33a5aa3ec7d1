import _ZooKeeperMutex

extension ZooKeeperClient {
    /// Whether a recipe still has znodes in the current session, or has not confirmed their deletion.
    package var hasContenders: Bool { keeper.currentSession?.core.withLock { $0.shutdownDelayCount > 0 } ?? false }

    /// Waits until ``hasContenders`` is `false`, `limit` has passed or the task is cancelled.
    ///
    /// During an outage, a release returns before its znode is deleted, and ``close()`` would end the retries. This
    /// method polls, so that releases do not pay for a notification that only an exiting process needs.
    package func waitForContendersToLeave(atMost limit: Duration) async {
        let start = ContinuousClock.now
        while hasContenders, !Task.isCancelled, case let elapsed = ContinuousClock.now - start, elapsed < limit {
            try? await Task.sleep(for: min(elapsed + .microseconds(100), .milliseconds(20)))
        }
    }
}
