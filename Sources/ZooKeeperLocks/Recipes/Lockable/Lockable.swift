/// A lock that code can use without knowing its kind, and that a test can replace with a double.
///
/// ``DistributedLock``, both sides of a ``DistributedReadWriteLock``, ``DistributedSemaphore`` and ``MultiLock`` conform
/// to this protocol. A semaphore acquires one permit, and a multi-lock acquires all of its locks.
///
/// ```swift
/// func sell(under lock: some Lockable) async throws {
///     try await lock.withLock(timeout: .seconds(5)) { lease in try await stock.sell(token: lease.fencingToken) }
/// }
/// ```
///
/// Pass only an exclusive lock to a function that fences its writes like this one; see ``LockLease/fencingToken``.
///
/// A conforming type needs to implement only ``acquireLease(timeout:)``. To accept only the real locks, and use all of
/// ``Lease`` in the body, write `some Lockable<Lease>` or `any Lockable<Lease>`.
///
/// This test double excludes no other task and never cancels a body:
///
/// ```swift
/// struct FakeLock: Lockable {
///     struct Grant: LockLease {
///         let fencingToken = FencingToken(rawValue: 1)
///         func checkHeld() {}
///         func release() {}
///     }
///
///     var isBusy = false
///
///     func acquireLease(timeout: Duration?) throws -> Grant {
///         if isBusy { throw LockError.timedOut(.root, ahead: 1, holder: nil) }
///         return Grant()
///     }
/// }
/// let result = try await FakeLock(isBusy: true).withLockIfAvailable { _ in "sold" }  // Returns nil.
/// ```
public protocol Lockable<Grant>: Sendable {
    /// The lease that a holder receives.
    associatedtype Grant: LockLease

    /// Waits until the lock is acquired. The caller must release the lease.
    ///
    /// If `Grant` is known to be ``Lease``, a call resolves to ``acquireLease(timeout:file:line:)``.
    ///
    /// - Parameter timeout: The maximum time to wait, or `nil` for no limit.
    /// - Throws: ``LockError/timedOut(_:ahead:holder:)`` if the timeout elapses, or any other error that prevents
    ///   acquiring the lock.
    @_disfavoredOverload
    func acquireLease(timeout: Duration?) async throws -> Grant

    /// Implements `withLock` and `withLockIfAvailable`, which you should call instead of this method.
    ///
    /// The default implementation acquires a lease, runs `body` and releases the lease. If the lease is a ``Lease``,
    /// losing it cancels `body`. The library's locks also support ``DistributedLock/Options/isReentrant`` here.
    func withLease<R>(
        timeout: Duration?, isolation: isolated (any Actor)?, file: String, line: Int,
        _ body: (Grant) async throws -> sending R
    ) async throws -> sending R
}

extension Lockable {
    /// Acquires a lease, runs `body`, and releases the lease even if `body` throws.
    public func withLease<R>(
        timeout: Duration?, isolation: isolated (any Actor)?, file: String, line: Int,
        _ body: (Grant) async throws -> sending R
    ) async throws -> sending R {
        let grant = try await acquireLease(timeout: timeout)
        if let lease = grant as? Lease {
            return try await lease.run({ _ in try await body(grant) }, isolation: isolation)
        }
        do {
            let result = try await body(grant)
            await grant.release()
            return result
        } catch {
            await grant.release()
            throw error
        }
    }

    /// Runs `body` while holding the lock. See ``DistributedLock/withLock(timeout:isolation:file:line:_:)``.
    ///
    /// - Throws: Any error thrown by ``acquireLease(timeout:)`` or by `body`, or ``LockError/lost(_:_:token:)`` if a
    ///   ``Lease`` is lost before `body` finishes.
    @_disfavoredOverload
    public func withLock<R>(
        timeout: Duration? = nil,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Grant) async throws -> sending R
    ) async throws -> sending R {
        try await withLease(timeout: timeout, isolation: isolation, file: file, line: line, body)
    }

    /// Runs `body` while holding the lock, if the lock is available immediately. Otherwise, returns `nil` without
    /// running `body`.
    ///
    /// - Throws: Any error thrown by ``withLock(timeout:isolation:file:line:_:)``, except a `timedOut` from waiting for
    ///   this lock.
    @_disfavoredOverload
    public func withLockIfAvailable<R>(
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Grant) async throws -> sending R
    ) async throws -> sending R? {
        // Here, `timeout: nil` means that the call does not wait, whereas in `withLock` it means no limit.
        try await runIfAvailable(timeout: nil, isolation: isolation, file: file, line: line, body)
    }

    /// Runs `body` while holding the lock, if the lock is acquired within `timeout`. Otherwise, returns `nil` without
    /// running `body`.
    ///
    /// - Throws: Any error thrown by ``withLock(timeout:isolation:file:line:_:)``, except a `timedOut` from waiting for
    ///   this lock.
    @_disfavoredOverload
    public func withLockIfAvailable<R>(
        timeout: Duration = .zero,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (Grant) async throws -> sending R
    ) async throws -> sending R? {
        try await runIfAvailable(timeout: timeout, isolation: isolation, file: file, line: line, body)
    }

    /// - Parameter timeout: `nil` if the caller passed none, which means that the call does not wait.
    func runIfAvailable<R>(
        timeout: Duration?, isolation: isolated (any Actor)?, file: String, line: Int,
        _ body: (Grant) async throws -> sending R
    ) async throws -> sending R? {
        if let recipe = self as? any LockRecipe {
            // This differs from a zero timeout for a nested reader that a queued writer blocks. `joinOrTry` reports the
            // lock as unavailable, whereas `joinOrAcquire` throws `wouldDeadlock`.
            let onlyTries = timeout == nil
            return try await recipe.client.runIfAvailable(
                { (lease: Lease) in
                    // A recipe's `Grant` is `Lease`, so the cast cannot fail.
                    guard let grant = lease as? Grant else { throw LockError.released(lease.path) }
                    return try await body(grant)
                }, timeout ?? .zero, isolation: isolation,
                acquire: { plan async throws(LockError) in
                    try await onlyTries
                        ? recipe.joinOrTry(plan, file: file, line: line)
                        : recipe.joinOrAcquire(plan, file: file, line: line)
                })
        }
        // Another conforming type, such as a test double, reports a busy lock by throwing a timeout. Tracing treats
        // that as an ordinary result, but not the timeouts of the waits in `body`.
        var isAcquired = false
        do {
            return try await LockSpan.whileExpectingTimeout(true, isolation: isolation) {
                try await withLease(timeout: timeout ?? .zero, isolation: isolation, file: file, line: line) { grant in
                    isAcquired = true
                    return try await LockSpan.whileExpectingTimeout(false, isolation: isolation) {
                        try await body(grant)
                    }
                }
            }
        } catch {
            // A timeout that `body` throws belongs to another lock.
            guard !isAcquired, (error as? LockError)?.isReportedAsNil == true else { throw error }
            return nil
        }
    }
}

// Without the constraint, this overload would force callers to await a test double whose method is synchronous.
extension Lockable where Grant == Lease {
    /// Waits until the lock is acquired. The caller must release the lease.
    ///
    /// - Parameters:
    ///   - timeout: The maximum time to wait, or `nil` for no limit.
    ///   - file: The caller's file, which the library's locks log if the lease is dropped without being released.
    ///   - line: The caller's line, which is logged with `file`.
    /// - Throws: Any error thrown by ``acquireLease(timeout:)``.
    public func acquireLease(timeout: Duration?, file: String = #fileID, line: Int = #line) async throws -> Lease {
        guard let recipe = self as? any LockRecipe else { return try await callRequirement(timeout: timeout) }
        return try await recipe.newLease(timeout: timeout, file: file, line: line)
    }
}

extension Lockable {
    /// Calls ``acquireLease(timeout:)`` from a context in which its overload does not apply.
    private func callRequirement(timeout: Duration?) async throws -> Grant { try await acquireLease(timeout: timeout) }
}
