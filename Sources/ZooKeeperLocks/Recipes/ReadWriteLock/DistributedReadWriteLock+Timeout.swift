import ZooKeeper

extension DistributedReadWriteLock.Side {
    /// Waits for the lock for at most `timeout`; returns `nil` if it was not obtained by then. See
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

    /// Runs `body` while holding the lock if it is obtained within `timeout`; otherwise returns `nil` without running
    /// it. See ``DistributedLock/withLockIfAvailable(timeout:isolation:file:line:_:)``.
    ///
    /// - Throws: What ``withLock(timeout:isolation:file:line:_:)`` throws, except a `timedOut` of this lock.
    public func withLockIfAvailable<R>(
        timeout: Duration,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R? {
        let entry = try await unlessTimedOut { () async throws(LockError) in
            try await joinOrAcquire(timeout: timeout, file: file, line: line)
        }
        guard let entry else { return nil }
        return try await entry.lease.run(body, in: entry.scope, isolation: isolation)
    }
}
