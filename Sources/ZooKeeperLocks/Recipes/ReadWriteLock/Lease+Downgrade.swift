import ZooKeeper
import _ZooKeeperMutex

extension Lease {
    /// The lease's current claim, which changes when a writer downgrades to a reader.
    var claim: Claim { contender.state.withLock { $0.grant?.claim } ?? contender.lockQueue.policy.claim }

    /// Atomically converts a held write lock into a read lock, so that no other writer can acquire the lock in between.
    ///
    /// A single transaction replaces the writer's znode with a reader's znode, ahead of all waiters. Readers directly
    /// behind it can then acquire the lock, while the next writer still waits for this lease. Stop writing before you
    /// call this method, because other clients may start reading. The lease keeps its ``fencingToken``, and work
    /// started under it continues. Only its ``node`` changes, and you still release it only once.
    ///
    /// If other calls have joined a reentrant write lock as writers, the downgrade waits until they have ended, and no
    /// further writer joins in the meantime.
    ///
    /// The downgrade is retried after connection loss until it completes or the lease ends. Cancelling the calling task
    /// does not interrupt it.
    ///
    /// - Throws: ``LockError/lost(_:_:token:)`` or ``LockError/released(_:)`` if the lease has ended. Throws
    ///   ``LockError/session(_:)`` with `invalidArgument` if the lease is not a write lease, has already been
    ///   downgraded, has joined another lease, or uses ``ContenderNaming/kazoo``, because kazoo does not support
    ///   downgrades. Also throws ``LockError/session(_:)`` if ZooKeeper rejects the transaction, for example because
    ///   the `create` permission is missing. In that case, the write lock is still held.
    public func downgrade() async throws(LockError) {
        try checkHeld()
        guard !isNested else {
            throw .session(
                ZooKeeperError(
                    .invalidArgument, operation: "downgrade", path: node,
                    detail: "this lease joined an outer lease whose body may still write; downgrade the outer lease"))
        }
        let scope = try await excludeJoinedWriters()
        let result = await contender.downgrade()
        scope?.leave(.read)
        guard case .failure(let failure) = result else { return }
        try checkHeld()
        // Another client may have deleted the writer's znode, even though no watch event has arrived yet.
        if failure.code == .noNode { throw recordDeletedNode() }
        let reported =
            failure.code == .invalidArgument
            ? RequestFailure(
                .invalidArgument,
                detail:
                    "only a write lease can be downgraded, only once, and not with `.kazoo` naming")
            : failure
        throw .session(reported.error(operation: "downgrade", path: node))
    }

    /// Enters the lease's reentrant scope as a reader, which waits for the joined writers and keeps new ones out.
    ///
    /// - Returns: The scope to leave after the downgrade, or `nil` if the lease cannot be joined.
    private func excludeJoinedWriters() async throws(LockError) -> ReentrantScope? {
        guard let outermost = contender.state.withLock({ $0.writerScope }) else { return nil }
        // A caller that has itself joined the lease waits only for the calls that are nested in its own.
        var scope = outermost
        let callersScope = ReentrantScope.innermost[.init(contender.lockQueue)]?.nearestOpen
        if let callersScope, callersScope.lease?.contender === contender { scope = callersScope }
        // The new task keeps a cancellation from interrupting the wait.
        let admission = await Task { [scope] in await scope.admit(as: .read, until: nil, goesFirst: true) }.value
        if case .admitted = admission { return scope }
        try checkHeld()
        throw .released(path)
    }
}
