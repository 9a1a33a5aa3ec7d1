/// Waits until the task is cancelled, for example by Ctrl-C or by the parent process. It never returns normally.
///
/// - Throws: `CancellationError`.
public func untilCancelled() async throws {
    while true { try await Task.sleep(for: .seconds(3600)) }
}
