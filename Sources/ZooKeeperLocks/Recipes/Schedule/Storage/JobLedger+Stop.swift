import ZooKeeper

extension JobLedger {
    /// Waits until an operator stops the attempt, and returns a description of who did so and why.
    ///
    /// - Returns: `nil` if the calling task is cancelled, the client is closed, or `isRunning` returns `false`.
    package func waitForStop(of attempt: Attempt, while isRunning: () -> Bool = { true }) async -> String? {
        let node = store.node(of: JobHistory.self)
        while !Task.isCancelled, isRunning(), store.client.state != .closed {
            do throws(ZooKeeperError) {
                let (data, _, watch) = try await store.client.getAndWatch(node)
                if let stop = try JobHistory(data, at: node)?.stop(of: attempt.record) { return stop.summary }
                _ = try await watch.event()
            } catch {
                // Poll for as long as no watch can be set, for example because the session has too many.
                let isCancelled = (try? await Task.sleep(for: .seconds(1))) == nil
                if isCancelled { break }
                if let stop = try? await store.read(JobHistory.self).value?.stop(of: attempt.record) {
                    return stop.summary
                }
            }
        }
        return nil
    }
}
