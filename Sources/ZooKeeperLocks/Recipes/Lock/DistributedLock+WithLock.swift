import ZooKeeper

extension DistributedLock {
    /// Runs `body` while holding the lock.
    ///
    /// The body runs on the caller's actor and may use its state, captured variables and values that are not
    /// `Sendable`. It has a task of its own: if the lock is lost, the body is cancelled, and only the body. If the lock
    /// is lost before the body has begun, because the caller's actor was busy, the body is not run. The lock is
    /// released when the body has ended, never before.
    ///
    /// - Parameters:
    ///   - timeout: The longest time to wait for the lock; `nil` for no limit. It does not limit the body.
    ///   - isolation: The actor that `body` runs on: that of the caller.
    ///   - file: The file of the call, named in the log if the lease is dropped without a release.
    ///   - line: The line of the call, for the same.
    ///   - body: What to do while the lock is held. Receives the lease.
    /// - Throws: What ``acquire(timeout:onPosition:file:line:)`` throws; what `body` throws;
    ///   ``LockError/lost(_:_:token:)`` if the lock was lost before the body had ended, and the body threw no error of
    ///   its own (a `CancellationError` does not count). If the calling task is cancelled, the body is cancelled, and
    ///   this method returns or throws what the body does.
    public func withLock<R>(
        timeout: Duration? = nil,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R {
        let held = try await joinOrAcquire(timeout: timeout, file: file, line: line)
        return try await held.lease.run(body, in: held.scope, isolation: isolation)
    }

    /// Runs `body` while holding the lock if the lock is free; otherwise returns `nil` without running it.
    ///
    /// - Throws: What ``withLock(timeout:isolation:file:line:_:)`` throws, except `timedOut`.
    public func withLockIfAvailable<R>(
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R? {
        try await withLockIfAvailable(timeout: .zero, isolation: isolation, file: file, line: line, body)
    }

    func joinOrAcquire(timeout: Duration?, file: String, line: Int) async throws(LockError) -> QueueEntrance.BodyLease {
        guard options.isReentrant else {
            return QueueEntrance.BodyLease(lease: try await acquire(timeout: timeout, file: file, line: line))
        }
        return try await entrance.joinOrAcquire(timeout: timeout, file: file, line: line) {
            rest, _ async throws(LockError) in
            try await acquire(timeout: rest, file: file, line: line)
        }
    }
}
