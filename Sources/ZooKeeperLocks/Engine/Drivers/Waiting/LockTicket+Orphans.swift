import ZooKeeper

/// Keeps a call from waiting behind a znode that its own client failed to delete.
extension LockTicket {
    /// Returns an orphaned znode that would block this contender. An earlier contender left it when its delete failed.
    func blockingOrphan(in services: SessionServices) -> (path: NodePath, name: String)? {
        let (orphans, policy) = (services.orphans.names, lockQueue.policy)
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
        let (node, timeout) = (path.appending(unchecked: name), client.configuration.requestTimeout)
        session.submit(.delete(node, version: nil), deadline: .now + timeout) { [self] deleted in
            guard case .failure(let failure) = deleted, failure.code == .notAuthorized else {
                if deleted.isRemoval { session.services.orphans.remove(name, at: path) }
                return requestAdmission()
            }
            // The server checks the permission first, so the znode may already have been deleted.
            session.submit(.exists(node, watch: nil), deadline: .now + timeout) { [self] found in
                switch found {
                case .failure(let failure) where failure.code == .noNode:
                    session.services.orphans.remove(name, at: path)
                case .failure(let failure) where failure.code != .notAuthorized: break
                case .success, .failure: return fail(.blockedByOrphan(at: path))
                }
                requestAdmission()
            }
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

extension RequestResult {
    /// Whether this response to a delete shows that the znode no longer exists.
    fileprivate var isRemoval: Bool {
        if case .failure(let failure) = self { failure.code == .noNode } else { true }
    }
}
