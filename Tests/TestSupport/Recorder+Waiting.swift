import Testing

extension Recorder where Element == String {
    /// Waits for a line that contains `text` and returns it. Waiting is necessary because loggers run on their own
    /// thread.
    @discardableResult
    package func line(
        containing text: String, within limit: Duration = .seconds(120),
        sourceLocation: SourceLocation = #_sourceLocation
    ) async throws -> String {
        try await waitUntil(within: limit, every: .milliseconds(5), sourceLocation: sourceLocation) {
            all.contains { $0.contains(text) }
        }
        return try #require(all.first { $0.contains(text) })
    }
}
