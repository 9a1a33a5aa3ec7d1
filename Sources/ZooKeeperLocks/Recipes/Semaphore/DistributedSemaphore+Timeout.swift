import ZooKeeper

extension DistributedSemaphore {
    /// Waits for permits for at most `timeout`; returns `nil` if they were not obtained by then. See
    /// ``DistributedLock/tryAcquire(timeout:file:line:)``.
    ///
    /// - Throws: What ``acquire(permits:timeout:onPosition:file:line:)`` throws, except `timedOut`.
    public func tryAcquire(
        permits count: Int = 1, timeout: Duration, file: String = #fileID, line: Int = #line
    ) async throws(LockError) -> Lease? {
        try await unlessTimedOut { () async throws(LockError) in
            try await acquire(permits: count, timeout: timeout, file: file, line: line)
        }
    }

    /// Runs `body` while holding permits if they are obtained within `timeout`; otherwise returns `nil` without running
    /// it. See ``DistributedLock/withLockIfAvailable(timeout:isolation:file:line:_:)``.
    ///
    /// - Throws: What ``withPermits(_:timeout:isolation:file:line:_:)`` throws, except a `timedOut` of this semaphore.
    public func withPermitsIfAvailable<R>(
        _ count: Int = 1,
        timeout: Duration,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R? {
        let entry = try await unlessTimedOut { () async throws(LockError) in
            try await joinOrAcquire(count, timeout: timeout, file: file, line: line)
        }
        guard let entry else { return nil }
        return try await entry.lease.run(body, in: entry.scope, isolation: isolation)
    }
}
