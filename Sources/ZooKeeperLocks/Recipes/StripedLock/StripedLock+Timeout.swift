import ZooKeeper

extension StripedLock {
    /// Waits for the stripes of all `keys` for at most `timeout`; returns `nil` if they were not obtained by then. See
    /// ``DistributedLock/tryAcquire(timeout:file:line:)``.
    ///
    /// - Throws: What ``acquire(_:timeout:onPosition:file:line:)`` throws, except `timedOut`.
    public func tryAcquire(
        _ keys: [String], timeout: Duration, file: String = #fileID, line: Int = #line
    ) async throws(LockError) -> Lease? {
        try await unlessTimedOut { () async throws(LockError) in
            try await acquire(keys, timeout: timeout, file: file, line: line)
        }
    }

    /// Runs `body` while holding the stripe of `key` if it is obtained within `timeout`; otherwise returns `nil` without running it. See
    /// ``DistributedLock/withLockIfAvailable(timeout:isolation:file:line:_:)``.
    ///
    /// - Throws: What ``withLock(_:timeout:isolation:file:line:_:)`` throws, except a `timedOut` of this lock.
    public func withLockIfAvailable<R>(
        _ key: String,
        timeout: Duration,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R? {
        try await withLocksIfAvailable(
            [key], timeout: timeout, isolation: isolation, file: file, line: line, body)
    }

    /// Runs `body` while holding the stripes of all `keys` if they are obtained within `timeout`; otherwise returns `nil` without running
    /// it.
    ///
    /// - Throws: What ``withLockIfAvailable(_:timeout:isolation:file:line:_:)`` throws.
    public func withLocksIfAvailable<R>(
        _ keys: [String],
        timeout: Duration,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R? {
        let held = try await unlessTimedOut { () async throws(LockError) in
            try await joinOrAcquire(keys, timeout: timeout, file: file, line: line)
        }
        guard let held else { return nil }
        return try await held.run(body, isolation: isolation)
    }
}
