/// An error indicating that an operation exceeded its time limit and was cancelled.
package struct TimeLimitExceeded: Error, CustomStringConvertible {
    let limit: Duration

    package var description: String { "did not finish within \(limit)" }
}

/// Returns the result of `body` if it finishes within the limit. Otherwise cancels `body`, waits for it to finish and
/// throws ``TimeLimitExceeded``.
///
/// - Parameter atLimit: Called when the limit is reached, before the cancellation, which `body` might ignore.
package func within<R: Sendable>(
    _ limit: Duration, atLimit: @escaping @Sendable () -> Void = {}, _ body: @escaping @Sendable () async throws -> R
) async throws -> R {
    try await withThrowingTaskGroup(of: R.self) { group in
        group.addTask(operation: body)
        group.addTask {
            try await Task.sleep(for: limit)
            atLimit()
            throw TimeLimitExceeded(limit: limit)
        }
        defer { group.cancelAll() }
        guard let result = try await group.next() else { throw CancellationError() }
        return result
    }
}
