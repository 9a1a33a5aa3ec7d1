public import ZooKeeper

/// Asking a contender to give up its lock, and taking the lock away.
///
/// Both methods take an entry that was read from the queue (``ZooKeeper/ZooKeeperClient/queue(of:)``), work with every
/// recipe, and touch only that contender. The names of znodes are never reused, and the token is compared as well.
extension ZooKeeperClient {
    /// Asks a contender to give up its lock, by writing a ``RevocationRequest`` into its znode, beside its record.
    ///
    /// This method returns as soon as the request is written, whether or not the contender has noticed it. A contender
    /// that still waits is told when it holds the lock. Asking again replaces the request, and the contender is told
    /// again. The rights `read` and `write` are needed on the contender's znode.
    ///
    /// - Parameters:
    ///   - entry: The contender, as it was read from the queue.
    ///   - reason: The reason, for people; at most ``RevocationRequest/maximumReasonLength`` bytes.
    /// - Returns: Whether the contender was still there to be asked.
    /// - Throws: ``LockError/notRevocable(_:_:)`` if the contender's library would not tell it (kazoo, go-zookeeper, a
    ///   Curator lock that was not made revocable); ``LockError/session(_:)`` if ZooKeeper refuses;
    ///   ``LockError/cancelled(_:)``.
    @discardableResult
    public func revoke(_ entry: QueueEntry, reason: String? = nil) async throws(LockError) -> Bool {
        guard reason?.utf8.count ?? 0 <= RevocationRequest.maximumReasonLength else {
            throw .session(
                ZooKeeperError(
                    .dataTooLarge, operation: "revoke", path: entry.node,
                    detail: "the reason has more than \(RevocationRequest.maximumReasonLength) bytes: shorten it"))
        }
        let request = RevocationRequest.current(reason: reason)
        return try await steadily(entry) { () async throws(ZooKeeperError) in
            guard let (data, stat) = try await dataIfThere(of: entry) else { return .success(false) }
            // The request was written by an earlier attempt, whose answer was lost.
            if RevocationRequest(contendersData: data) == request { return .success(true) }
            guard let asked = request.added(to: data, of: entry.naming) else {
                return .failure(.notRevocable(entry.lock, Holder(entry)))
            }
            // The version is compared, so neither another request nor anything that the contender itself writes is
            // lost.
            try await set(entry.node, data: asked, version: stat.version)
            return .success(true)
        }
    }

    /// Takes the lock, or the place in its queue, away from a contender by deleting its znode.
    ///
    /// The holder is told (``LossReason/nodeDeleted``), but the next one may be granted the lock before that, so have
    /// what the lock protects refuse old tokens. The right `delete` is needed on the lock's path, and no right on the
    /// contender's znode.
    ///
    /// - Returns: Whether the contender was still there to be deleted.
    /// - Throws: ``LockError/session(_:)`` if ZooKeeper refuses; ``LockError/cancelled(_:)``.
    @discardableResult
    public func `break`(_ entry: QueueEntry) async throws(LockError) -> Bool {
        var mayHaveDeleted = false
        return try await steadily(entry) { () async throws(ZooKeeperError) in
            let version: Int32?
            do throws(ZooKeeperError) {
                guard let stat = try await exists(entry.node), stat.czxid == entry.fencingToken.rawValue else {
                    return .success(mayHaveDeleted)
                }
                version = stat.version
            } catch  where error.code == .notAuthorized {
                // Newer servers reveal nothing about a znode that may not be read. Its name is enough: names are never
                // reused.
                version = nil
            }
            do throws(ZooKeeperError) {
                // The version is compared. If a request was written in between, the next attempt deletes the new
                // version.
                try await delete(entry.node, version: version)
                return .success(true)
            } catch {
                if error.outcomeIsUnknown { mayHaveDeleted = true }
                throw error
            }
        }
    }

    /// Waits until a contender is gone.
    ///
    /// - Returns: Whether it went within `limit`; also `false` if the calling task is cancelled.
    package func isGone(_ entry: QueueEntry, within limit: Duration) async -> Bool {
        let wait = Task {
            do {
                for try await value in changes(of: entry.node) where value?.stat.czxid != entry.fencingToken.rawValue {
                    return true
                }
            } catch {
                // The servers do not tell this client when the znode goes, but they do when the list changes.
                guard (error as? ZooKeeperError)?.code == .notAuthorized else { throw error }
                return try await isUnlisted(entry)
            }
            return false
        }
        let timer = TimerThread.shared.schedule(at: .now + limit.bounded) { wait.cancel() }
        defer { TimerThread.shared.cancel(timer) }
        return await withTaskCancellationHandler {
            (try? await wait.value) ?? false
        } onCancel: {
            wait.cancel()
        }
    }

    /// Waits until a contender is gone from the list of its queue.
    private func isUnlisted(_ entry: QueueEntry) async throws(ZooKeeperError) -> Bool {
        do throws(ZooKeeperError) {
            for try await names in childrenChanges(of: entry.lock) where !names.contains(String(entry.node.name)) {
                return true
            }
        } catch {
            guard error.code == .noNode else { throw error }
            return true
        }
        return false
    }

    private func dataIfThere(of entry: QueueEntry) async throws(ZooKeeperError) -> (data: [UInt8], stat: Stat)? {
        do throws(ZooKeeperError) {
            let (data, stat) = try await get(entry.node)
            return stat.czxid == entry.fencingToken.rawValue ? (data, stat) : nil
        } catch {
            guard error.code == .noNode else { throw error }
            return nil
        }
    }

    /// Tries again if another change of the znode came first, or if an answer was lost.
    private func steadily(
        _ entry: QueueEntry, _ attempt: () async throws(ZooKeeperError) -> Result<Bool, LockError>
    ) async throws(LockError) -> Bool {
        var (overtaken, lost) = (0, 0)
        while true {
            let result: Result<Bool, LockError>
            do throws(ZooKeeperError) {
                result = try await attempt()
            } catch {
                switch error.code {
                case .badVersion, .noNode: overtaken += 1
                case .connectionLost, .sessionExpired: lost += 1
                default: lost += error.outcomeIsUnknown ? 1 : 3
                }
                guard overtaken < 10, lost < 3, error.code != .cancelled else { throw LockError(error, entry.lock) }
                continue
            }
            return try result.get()
        }
    }
}

extension QueueEntry {
    /// The path of the lock that the contender queues for.
    var lock: NodePath { node.parent ?? .root }
}
