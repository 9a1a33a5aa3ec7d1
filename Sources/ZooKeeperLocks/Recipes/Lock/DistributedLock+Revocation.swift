import ZooKeeper

extension DistributedLock {
    /// Asks the holder to give up the lock. Its lease reports the request (``LeaseEvent/revocationRequested(_:)``), and
    /// the holder decides what to do. This method returns as soon as the request is written into the holder's znode.
    /// See ``ZooKeeper/ZooKeeperClient/revoke(_:reason:)``.
    ///
    /// ```swift
    /// if let holder = try await lock.revoke(reason: "deploying") {
    ///     try await lock.break(token: holder.fencingToken, after: .seconds(30))
    /// }
    /// ```
    ///
    /// - Parameters:
    ///   - token: The contender to ask, which may also be one that waits; `nil` for the one at the head of the queue. A
    ///     process whose tasks take turns is asked as a whole: the task that has the turn is told, and the process
    ///     queues again after that turn.
    ///   - reason: The reason, for people; at most ``RevocationRequest/maximumReasonLength`` bytes.
    /// - Returns: The contender that was asked; `nil` if the lock is free, or has just been given up.
    /// - Throws: ``LockError/noContender(_:token:holder:)`` if no contender in the queue has `token`;
    ///   ``LockError/notRevocable(_:_:)``; ``LockError/session(_:)`` if ZooKeeper refuses; ``LockError/cancelled(_:)``.
    @discardableResult
    public func revoke(token: FencingToken? = nil, reason: String? = nil) async throws(LockError) -> QueueEntry? {
        let entry: QueueEntry?
        if let token { entry = try await contender(with: token) } else { entry = try await head() }
        guard let entry, try await client.revoke(entry, reason: reason) else { return nil }
        return entry
    }

    /// Takes the lock, or a place in its queue, away from the contender that has `token`. If another contender holds
    /// the lock by now, that one is not touched. See ``ZooKeeper/ZooKeeperClient/break(_:)``.
    ///
    /// - Parameters:
    ///   - token: The token as shown by ``Lease/fencingToken``, ``QueueEntry/fencingToken`` or `zklock ls`. A token
    ///     with a ``FencingToken/turn`` names the process, whichever turn it has by now: all of its turns share one
    ///     znode.
    ///   - grace: How long to wait for the contender to go by itself.
    /// - Returns: The contender that has lost its place; `nil` if it has gone by itself in the meantime.
    /// - Throws: ``LockError/noContender(_:token:holder:)`` if no contender in the queue has `token`;
    ///   ``LockError/session(_:)`` if ZooKeeper refuses; ``LockError/cancelled(_:)``.
    @discardableResult
    public func `break`(
        token: FencingToken, after grace: Duration = .zero
    ) async throws(LockError) -> QueueEntry? {
        let entry = try await contender(with: token)
        if grace > .zero, await client.isGone(entry, within: grace) { return nil }
        if Task.isCancelled { throw .cancelled(path) }
        return try await client.break(entry) ? entry : nil
    }

    private func contender(with token: FencingToken) async throws(LockError) -> QueueEntry {
        let queue: QueueSnapshot
        do throws(ZooKeeperError) { queue = try await client.queue(of: path) } catch { throw LockError(error, path) }
        guard let entry = queue.entry(with: token) else {
            throw .noContender(path, token: token, holder: queue.holder)
        }
        return entry
    }

    /// Returns the contender at the head of the queue, without reading the records of all others.
    private func head() async throws(LockError) -> QueueEntry? {
        do throws(ZooKeeperError) {
            for name in QueueNames(try await client.children(path)).contenders {
                if let entry = try await QueueReader.entry(name, at: path, client) { return entry }
            }
            return nil
        } catch {
            if error.code == .noNode { return nil }
            throw LockError(error, path)
        }
    }
}

extension LockError {
    init(_ error: ZooKeeperError, _ path: NodePath) {
        self = error.code == .cancelled ? .cancelled(path) : .session(error)
    }
}
