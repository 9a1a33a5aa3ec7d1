import ZooKeeper

extension Lease {
    /// Runs `body` under this lease, and then releases the lock, even if `body` throws.
    ///
    /// This is the second half of ``DistributedLock/withLock(timeout:isolation:file:line:_:)``, for work that starts
    /// elsewhere than the call that acquired the lock, such as the body of a streaming response. Losing the lock cancels
    /// `body`. As with any lease from `acquire`, a nested call cannot join it, even if the lock is reentrant.
    ///
    /// ```swift
    /// let lease = try await lock.acquire(timeout: .seconds(2))
    /// try await lease.runAndRelease { lease in try await stock.sell(token: lease.fencingToken) }
    /// ```
    ///
    /// If the lock is lost while the body streams a response, the HTTP client receives an incomplete response. If the
    /// response is never written, as for a `HEAD` request, the discarded lease releases the lock and logs a warning.
    /// Mark a body that streams a response `@concurrent`, because it could otherwise run on an actor, and the compiler
    /// would not let it use the response's writer.
    ///
    /// - Throws: The errors that `withLock` throws once it holds the lock. If the lease has been lost or released, or
    ///   another body runs under it, the method throws without running `body`.
    public func runAndRelease<R>(
        isolation: isolated (any Actor)? = #isolation,
        _ body: (Lease) async throws -> sending R
    ) async throws -> sending R {
        try await reservedForBody().run(body, isolation: isolation)
    }

    func reservedForBody() throws(LockError) -> Lease {
        if currentLoss() == nil, isLockReleased { throw .released(path) }
        try holder.reserveForBody(at: path)
        return self
    }
}

extension HeldResource {
    /// Ensures that only one body runs under the resource, because the end of that body releases it.
    func reserveForBody(at path: NodePath) throws(LockError) {
        let isFirst = withHoldState { state in
            guard state.bodyStage == .notStarted else { return false }
            state.bodyStage = .running
            return true
        }
        guard !isFirst else { return }
        throw .session(
            ZooKeeperError(
                .invalidArgument, operation: "runAndRelease", path: path,
                detail:
                    "another body has already been started; call this method once, on the result of acquire or claim"))
    }
}
