import ZooKeeper

extension MultiLock {
    /// Waits for all locks for at most `timeout`; returns `nil` if they were not obtained by then. See
    /// ``DistributedLock/tryAcquire(timeout:file:line:)``.
    ///
    /// - Throws: What ``acquire(timeout:onPosition:file:line:)`` throws, except `timedOut`.
    public func tryAcquire(
        timeout: Duration, file: String = #fileID, line: Int = #line
    ) async throws(LockError) -> Lease? {
        try await unlessTimedOut { () async throws(LockError) in
            try await acquire(timeout: timeout, file: file, line: line)
        }
    }

    /// Runs `body` while holding all locks if they are obtained within `timeout`; otherwise returns `nil` without
    /// running it. See ``DistributedLock/withLockIfAvailable(timeout:isolation:file:line:_:)``.
    ///
    /// - Throws: What ``withLocks(timeout:isolation:file:line:_:)`` throws, except a `timedOut` of these locks.
    public func withLocksIfAvailable<R>(
        timeout: Duration,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R? {
        guard let lease = try await tryAcquire(timeout: timeout, file: file, line: line) else { return nil }
        return try await lease.run(body, isolation: isolation)
    }
}
