import ZooKeeper

extension DistributedLock {
    /// Waits for the lock for at most `timeout`; returns `nil` if it was not obtained by then. Use
    /// ``acquire(timeout:onPosition:file:line:)`` to learn who was ahead.
    ///
    /// ```swift
    /// guard let lease = try await lock.tryAcquire(timeout: .seconds(5)) else { return }
    /// ```
    ///
    /// - Parameters:
    ///   - timeout: The longest time to wait in all. Zero takes the lock only if it is free. The result is also `nil`
    ///     if no server could be reached in that time; with zero, ``LockError/session(_:)`` is thrown after the request
    ///     timeout instead.
    ///   - file: The file of the call, named in the log if the lease is dropped without a release.
    ///   - line: The line of the call, for the same.
    /// - Throws: Any error thrown by ``acquire(timeout:onPosition:file:line:)``, except `timedOut`. A wait that a
    ///   shutdown ends throws ``LockError/session(_:)`` with the code `closed`.
    public func tryAcquire(
        timeout: Duration, file: String = #fileID, line: Int = #line
    ) async throws(LockError) -> Lease? {
        try await unlessTimedOut { () async throws(LockError) in
            try await acquire(timeout: timeout, file: file, line: line)
        }
    }

    /// Runs `body` while holding the lock if it is obtained within `timeout`; otherwise returns `nil` without running
    /// it.
    ///
    /// ```swift
    /// let isSold = try await lock.withLockIfAvailable(timeout: .seconds(2)) { lease in
    ///     try await stock.sell(token: lease.fencingToken)
    /// }
    /// if isSold == nil { print("too many ask for it now") }
    /// ```
    ///
    /// - Parameters:
    ///   - timeout: The longest time to wait, as in ``tryAcquire(timeout:file:line:)``. It does not limit the body.
    ///   - isolation: The actor that `body` runs on: that of the caller.
    ///   - file: The file of the call, named in the log if the lease is dropped without a release.
    ///   - line: The line of the call, for the same.
    ///   - body: What to do while the lock is held. Receives the lease.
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

/// Returns what `acquire` returns; `nil` if it timed out.
func unlessTimedOut<Held: Sendable>(
    _ acquire: () async throws(LockError) -> Held
) async throws(LockError) -> Held? {
    do throws(LockError) {
        return try await LockSpan.expectingTimeout(acquire)
    } catch {
        if case .timedOut = error { return nil }
        throw error
    }
}
