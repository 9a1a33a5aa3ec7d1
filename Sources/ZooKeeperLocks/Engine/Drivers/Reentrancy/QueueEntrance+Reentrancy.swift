import ZooKeeper

extension QueueEntrance {
    /// What a body runs with.
    struct BodyLease: Sendable {
        var lease: Lease
        /// Set for a reentrant recipe.
        var scope: ReentrantScope?

        /// Runs `body` under the lease, and then releases the lease or leaves the scope that it joined.
        @inline(__always) func run<R>(
            _ body: (Lease) async throws -> sending R, isolation: isolated (any Actor)?
        ) async throws -> sending R {
            try await lease.run(body, in: scope, isolation: isolation)
        }
    }

    /// Joins the lease of an enclosing scope if that gives as much as is asked for; otherwise acquires a lease.
    ///
    /// - Parameter acquire: Acquires a lease within what is left of the timeout, inside a scope that does not give
    ///   enough.
    func joinOrAcquire(
        timeout: Duration?, file: String, line: Int,
        _ acquire: (Duration?, _ outer: ReentrantScope?) async throws(LockError) -> Lease
    ) async throws(LockError) -> BodyLease {
        // `acquire` refuses an invalid timeout.
        guard configuration.isReentrant, timeout.map({ $0 >= .zero }) ?? true else {
            return BodyLease(lease: try await acquire(timeout, nil))
        }
        let begin = ContinuousClock.now
        let deadline = timeout.map { begin + $0.bounded }
        var around: ReentrantScope?
        while let outer = ReentrantScope.innermost[.init(self)]?.nearestOpen {
            guard outer.claim.covers(policy.claim) else {
                try refuse(inside: outer)
                around = outer
                break
            }
            if let joined = try await join(outer, until: deadline, file: file, line: line) { return joined }
        }
        let lease = try await acquire(timeout?.rest(since: begin), around)
        return BodyLease(lease: lease, scope: ReentrantScope(lease, of: self, within: around))
    }

    /// - Returns: `nil` if the scope has ended in the meantime.
    func join(
        _ outer: ReentrantScope, until deadline: ContinuousClock.Instant?, file: String, line: Int
    ) async throws(LockError) -> BodyLease? {
        guard let lease = outer.lease else { return nil }
        // The enclosing body may still run, but the nested one would do its work under a lease that is over.
        func checkNotLost() throws(LockError) {
            if let loss = lease.lossByNow() { throw .lost(path, loss, token: lease.fencingToken) }
        }
        try checkNotLost()
        if Task.isCancelled { throw .cancelled(path) }
        switch await outer.admit(as: policy.claim, until: deadline) {
        case .ended: return nil
        case .cancelled:
            // A loss cancels the body's tasks, too, and either news may come first.
            try checkNotLost()
            throw .cancelled(path)
        case .lost(let loss): throw .lost(path, loss, token: lease.fencingToken)
        case .timedOut(let ahead):
            throw .timedOut(path, ahead: ahead, holder: Holder(node: lease.node, owner: nil))
        case .admitted:
            // The holder may have released the lock by hand in the meantime, and somebody else may have it.
            guard outer.lease != nil else {
                outer.leave(policy.claim)
                return nil
            }
            do throws(LockError) {
                try checkNotLost()
                // The holder may have become a reader in the meantime.
                if !outer.claim.covers(policy.claim) { try refuse(inside: outer) }
            } catch {
                outer.leave(policy.claim)
                throw error
            }
            let joined = Lease(joining: lease, file: file, line: line)
            return BodyLease(lease: joined, scope: ReentrantScope(joined, of: self, joining: outer))
        }
    }

    /// Throws an error if the task would wait for itself.
    private func refuse(inside scope: ReentrantScope) throws(LockError) {
        switch (scope.claim, policy.claim) {
        case (.permits, .permits(let count)):
            // There may be enough permits besides those that the task holds.
            let own = scope.heldPermits?.permits ?? 0
            guard let permits = policy.permits, own + count > permits else { return }
            throw .wouldDeadlock(
                path, "asked for \(count) of \(permits) permits by a task that has \(own) of them: take all at once")
        case (.read, .write), (.read, .exclusive):
            throw .wouldDeadlock(
                path,
                "a reader cannot become a writer: release the read lock first, or take the write lock from the start and downgrade()"
            )
        default:
            return
        }
    }
}

extension QueueEntrance {
    /// Returns the error for permits that would be waited for in vain.
    func error(_ deadEnd: QueueView.DeadEnd) -> LockError {
        let permits = policy.permits ?? 0
        let count = if case .permits(let count) = policy.claim { count } else { permits }
        switch deadEnd {
        case .reserve(let reserve):
            return .session(
                ZooKeeperError(
                    .invalidArgument, operation: "acquire", path: path,
                    detail: "asked for \(count) of \(permits) permits, of which \(reserve) are set aside because their "
                        + "number is about to change: ask for at most \(permits - reserve)"))
        case .ownPermits(let own):
            return .wouldDeadlock(
                path,
                "asked for \(count) more permits by a task that has \(own) of \(permits), which would have to be given "
                    + "back first: take all at once")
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
