import ZooKeeper

extension DistributedLock {
    /// Asks the holder to release the lock.
    ///
    /// The holder's lease reports ``LeaseEvent/revocationRequested(_:)``, and the holder decides how to respond. This
    /// method returns as soon as the request has been written to the holder's znode. See
    /// ``ZooKeeper/ZooKeeperClient/revoke(_:reason:)``.
    ///
    /// ```swift
    /// if let holder = try await lock.revoke(reason: "deploying") {
    ///     try await lock.break(token: holder.fencingToken, after: .seconds(30))
    /// }
    /// ```
    ///
    /// - Parameters:
    ///   - token: The token of the contender to ask, which can be a waiter, or `nil` for the contender at the head of
    ///     the queue. If the tasks of a process take turns, the request applies to the whole process: the task that has
    ///     the current turn is notified, and the process rejoins the queue after that turn.
    ///   - reason: A human-readable reason of at most ``RevocationRequest/maximumReasonLength`` bytes.
    /// - Returns: The contender that was asked, or `nil` if the lock is free or has just been released.
    /// - Throws: ``LockError/noContender(_:token:holder:)`` if no contender in the queue has `token`,
    ///   ``LockError/notRevocable(_:_:)`` if the contender does not support revocation, ``LockError/session(_:)`` if
    ///   ZooKeeper rejects a request, or ``LockError/cancelled(_:)``.
    @discardableResult
    public func revoke(token: FencingToken? = nil, reason: String? = nil) async throws(LockError) -> QueueEntry? {
        let entry: QueueEntry?
        if let token { entry = try await contender(with: token) } else { entry = try await head() }
        guard let entry, try await client.revoke(entry, reason: reason) else { return nil }
        return entry
    }

    /// Forcibly removes the contender that has `token`, whether it holds the lock or is waiting. If the lock has since
    /// passed to another contender, the new holder is not affected. See ``ZooKeeper/ZooKeeperClient/break(_:)``.
    ///
    /// - Parameters:
    ///   - token: The token, as reported by ``Lease/fencingToken``, ``QueueEntry/fencingToken`` or `zklock ls`. A token
    ///     with a ``FencingToken/turn`` identifies the whole process, regardless of its current turn, because all of
    ///     its turns share one znode.
    ///   - grace: How long to wait for the contender to leave voluntarily before removing it.
    /// - Returns: The contender that was removed, or `nil` if it left voluntarily first.
    /// - Throws: ``LockError/noContender(_:token:holder:)`` if no contender in the queue has `token`,
    ///   ``LockError/session(_:)`` if ZooKeeper rejects a request, or ``LockError/cancelled(_:)``.
    @discardableResult
    public func `break`(
        token: FencingToken, after grace: Duration = .zero
    ) async throws(LockError) -> QueueEntry? {
        let entry = try await contender(with: token)
        if grace > .zero, await client.waitUntilDeleted(entry, within: grace) { return nil }
        if Task.isCancelled { throw .cancelled(path) }
        return try await client.break(entry) ? entry : nil
    }

    private func contender(with token: FencingToken) async throws(LockError) -> QueueEntry {
        let snapshot: QueueSnapshot
        do throws(ZooKeeperError) { snapshot = try await client.queue(of: path) } catch { throw LockError(error, path) }
        guard let entry = snapshot.entry(with: token) else {
            throw .noContender(path, token: token, holder: snapshot.holder)
        }
        return entry
    }

    /// Returns the contender at the head of the queue, without reading the other contenders' records.
    private func head() async throws(LockError) -> QueueEntry? {
        do throws(ZooKeeperError) {
            return try await QueueReader.head(of: path, client)
        } catch {
            throw LockError(error, path)
        }
    }
}
