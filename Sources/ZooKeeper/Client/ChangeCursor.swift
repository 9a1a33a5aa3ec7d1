/// Follows changes to data on the servers: it reads the data, waits until that may have changed, and reads it again.
///
/// Each read sets a one-shot watch in the same request, so no change is missed. The cursor survives lost connections
/// and expired sessions. In a new session it reads again immediately, because watches end with their session.
package struct ChangeCursor: Sendable {
    private var watches: [Watch] = []

    package init() {}

    /// Waits for the next change and returns it.
    ///
    /// - Parameters:
    ///   - state: State that is passed to `read`, which may update it.
    ///   - read: Reads the data and returns the change, or `nil` if nothing changed, along with the watches for the
    ///     next change.
    /// - Returns: The change, or `nil` if the calling task is cancelled.
    /// - Throws: Any error thrown by `read` that is not retriable.
    package mutating func next<State, Change>(
        _ state: inout State,
        isolation actor: isolated (any Actor)? = #isolation,
        _ read: (inout State) async throws(ZooKeeperError) -> (change: Change?, watches: [Watch])
    ) async throws(ZooKeeperError) -> Change? {
        while true {
            do throws(ZooKeeperError) {
                do throws(ZooKeeperError) {
                    try await waitForEvent()
                } catch {
                    // Watches fail when their session ends for any reason. Read again in the client's next session.
                    guard error.code.endsSession else { throw error }
                }
                watches = []
                let result = try await read(&state)
                watches = result.watches
                if let change = result.change { return change }
            } catch {
                watches = []
                if error.code == .cancelled { return nil }
                guard error.isRetriable else { throw error }
                await error.pauseIfBusy()
            }
        }
    }

    private func waitForEvent(isolation: isolated (any Actor)? = #isolation) async throws(ZooKeeperError) {
        guard watches.count > 1 else {
            _ = try await watches.first?.event()
            return
        }
        await Watch.waitForAny(of: watches)
        if Task.isCancelled { throw ZooKeeperError(.cancelled, operation: "watch", path: watches[0].path) }
    }
}
