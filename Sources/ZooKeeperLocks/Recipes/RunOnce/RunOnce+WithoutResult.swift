extension RunOnce {
    /// Runs `body` unless a process has already completed it. If another process is running it, waits for that process.
    ///
    /// This method behaves like ``value(timeout:isolation:file:line:_:)`` with an empty result, which records that the
    /// work is complete. If a process crashes after `body` has finished but before that record is stored, the next
    /// caller runs `body` again.
    ///
    /// - Throws: Any error thrown by ``value(timeout:isolation:file:line:_:)``.
    public func run(
        timeout: Duration? = nil,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> Void
    ) async throws {
        _ = try await value(timeout: timeout, isolation: isolation, file: file, line: line) { lease in
            try await body(lease)
            return []
        }
    }
}
