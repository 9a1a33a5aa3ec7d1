extension Recorder where Element == String {
    /// Waits for a line that contains `text` and returns it. Waiting is necessary because loggers run on their own
    /// thread.
    @discardableResult
    package func line(containing text: String, within limit: Duration = .seconds(30)) async throws -> String {
        try await TestSupport.within(limit) { [self] in
            while true {
                if let line = all.first(where: { $0.contains(text) }) { return line }
                try await Task.sleep(for: .milliseconds(5))
            }
        }
    }
}
