import ZooKeeper
import _ZooKeeperMutex

/// Keeps a call from waiting behind a znode that its own client failed to delete.
extension LockTicket {
    /// Returns an orphaned znode that would block this contender. An earlier contender left it when its delete failed.
    func blockingOrphan(in services: SessionServices) -> (path: NodePath, name: String)? {
        let orphans = services.leftovers.state.withLock { $0.nodes.orphans }
        let policy = lockQueue.policy
        guard !orphans.isEmpty else { return nil }
        for path in queues?.paths ?? [lockQueue.path] {
            let contenders = (orphans[path] ?? []).compactMap { ContenderName($0) }
            let first = contenders.first { policy.isBlocked(by: $0, injectedBugs: .none) }
            guard let first else { continue }
            if let permits = policy.permits, case .permits(let count) = policy.claim {
                // The remaining permits may be enough for this request.
                guard contenders.reduce(count, { $0 + policy.weight($1) }) > permits else { continue }
            }
            return (path, first.string)
        }
        return nil
    }

    /// Retries the delete of an earlier contender's orphaned znode, and then enters the queue.
    func remove(_ name: String, at path: NodePath, in session: Session) {
        session.discard(path.appending(unchecked: name)) { [self] result in
            guard case .failure(let failure) = result, failure.code == .notAuthorized else { return requestAdmission() }
            fail(.blockedByOrphan(at: path))
        }
    }
}

extension RequestFailure {
    /// The failure of a contender that would be blocked by an orphaned znode that its own client cannot delete.
    fileprivate static func blockedByOrphan(at path: NodePath) -> RequestFailure {
        RequestFailure(
            .notAuthorized,
            detail: "the znode of an earlier contender of this client could not be deleted and blocks the queue: "
                + "grant the client the 'delete' permission on \(path)")
    }
}
