import ZooKeeper

extension LockQueue {
    /// The lease and the reentrant scope that a body runs in.
    struct BodyLease: BodyGrant {
        var lease: Lease
        /// Set for a reentrant recipe.
        var scope: ReentrantScope?
        var preparesWork: Bool = false

        /// Runs `body` under the lease, and then releases the lease or leaves the scope that it joined.
        @inline(__always) func run<R>(
            _ body: (Lease) async throws -> sending R, isolation: isolated (any Actor)?
        ) async throws -> sending R {
            try await lease.run(body, in: scope, preparesWork: preparesWork, isolation: isolation)
        }
    }

    /// Joins the lease of an enclosing scope if it covers the requested claim, and acquires a new lease otherwise.
    ///
    /// - Parameters:
    ///   - mayOutlastScope: Whether the enclosing scope can end while this call waits, so that there is no deadlock.
    ///   - acquire: Acquires a lease. `outer` is the enclosing scope that does not cover the claim, if there is one.
    func joinOrAcquire(
        _ plan: CallPlan, mayOutlastScope: Bool = false, file: String, line: Int,
        _ acquire: (_ outer: ReentrantScope?) async throws(LockError) -> Lease
    ) async throws(LockError) -> BodyLease {
        // An invalid timeout is passed on to `acquire`, which rejects it.
        guard configuration.isReentrant, plan.timeout.map({ $0 >= .zero }) ?? true else {
            return BodyLease(lease: try await acquire(nil))
        }

        var enclosing: ReentrantScope?
        while let outer = ReentrantScope.innermost[.init(self)]?.nearestOpen {
            guard outer.claim.covers(policy.claim) else {
                if !mayOutlastScope { try checkForDeadlock(inside: outer) }
                enclosing = outer
                break
            }
            // The join fails if the scope has ended or been downgraded in the meantime, so the loop checks again.
            if let joined = try await join(outer, plan, file: file, line: line) { return joined }
        }
        let lease = try await acquire(enclosing)
        return BodyLease(lease: lease, scope: ReentrantScope(lease, of: self, within: enclosing))
    }

    /// Waits until `outer` admits this call to its lease. Returns `nil` if that scope has ended in the meantime, or no
    /// longer covers the claim.
    func join(
        _ outer: ReentrantScope, _ plan: CallPlan, file: String, line: Int
    ) async throws(LockError) -> BodyLease? {
        guard let lease = outer.lease else { return nil }
        // The enclosing body may still be running after a loss, but a nested body must not start under a lost lease.
        func checkNotLost() throws(LockError) {
            if let loss = lease.currentLoss() { throw .lost(path, loss, token: lease.fencingToken) }
        }
        try checkNotLost()
        if Task.isCancelled { throw .cancelled(path) }
        // A chain of tasks that each join the previous one would keep the lock and delay a shutdown indefinitely.
        if client.isShuttingDown, !ShutdownExemption.allowsJoining(on: client) { throw .shuttingDown(path) }
        switch await outer.admit(as: policy.claim, until: plan.deadline) {
        case .ended: return nil
        case .cancelled:
            // A loss also cancels the body's tasks, and the cancellation can arrive before the loss notification.
            try checkNotLost()
            throw .cancelled(path)
        case .lost(let loss): throw .lost(path, loss, token: lease.fencingToken)
        case .timedOut(let ahead):
            throw .timedOut(path, ahead: ahead, holder: Holder(node: lease.node, owner: nil))
        case .admitted:
            do throws(LockError) {
                try checkNotLost()
            } catch {
                outer.leave(policy.claim)
                throw error
            }
            // In the meantime, the holder may have released the lock, or downgraded to a reader.
            let isJoinable = outer.lease != nil && outer.claim.covers(policy.claim)
            // The lock protects this call too, so it must stay held if the outer body releases its lease early.
            guard isJoinable, lease.deferRelease() else {
                outer.leave(policy.claim)
                return nil
            }
            let joined = Lease(joining: lease, file: file, line: line)
            return BodyLease(lease: joined, scope: ReentrantScope(joined, of: self, joining: outer, keeping: lease))
        }
    }

    /// Throws an error if the task would wait for itself.
    private func checkForDeadlock(inside scope: ReentrantScope) throws(LockError) {
        switch (scope.claim, policy.claim) {
        case (.permits, .permits(let count)):
            // The permits that the task does not hold may be enough for this request.
            let own = scope.heldPermits?.permits ?? 0
            guard let permits = policy.permits, own + count > permits else { return }
            throw .wouldDeadlock(
                path,
                "a task that holds \(own) of \(permits) permits requested \(count) more: acquire all permits in one call"
            )
        case (.read, .write), (.read, .exclusive):
            throw .wouldDeadlock(
                path,
                "a reader cannot become a writer: release the read lock first, "
                    + "or acquire the write lock from the start and call downgrade()"
            )
        default:
            return
        }
    }
}

extension LockQueue {
    /// Returns the error for a request for permits that can never be granted.
    func error(_ reason: QueueView.UnsatisfiableReason) -> LockError {
        let permits = policy.permits ?? 0
        let count = if case .permits(let count) = policy.claim { count } else { permits }
        switch reason {
        case .reserve(let reserve):
            return .session(
                ZooKeeperError(
                    .invalidArgument, operation: "acquire", path: path,
                    detail:
                        "requested \(count) of \(permits) permits, but \(reserve) are reserved while the permit count "
                        + "is being changed: request at most \(permits - reserve)"))
        case .ownPermits(let own):
            return .wouldDeadlock(
                path,
                "a task that holds \(own) of \(permits) permits requested \(count) more, which cannot be granted until "
                    + "it releases its own: acquire all permits in one call")
        }
    }
}

extension Claim {
    /// Returns whether a holder of this claim may do everything that `other` allows.
    fileprivate func covers(_ other: Claim) -> Bool {
        switch (self, other) {
        case (.permits(let own), .permits(let count)): count <= own
        case (.permits, _), (_, .permits): false
        case (.exclusive, _), (.write, _), (.read, .read): true
        case (.read, _): false
        }
    }
}
