/// The steps that *adopt* a znode for the application if a lock has created it first; see ``MarkedZnode``. The *mark*
/// is the data that identifies a lock's znode, and a *keeper* is a child that keeps the servers from deleting it.
extension ZooKeeperClient {
    enum Origin {
        case missing
        /// An application has created or adopted the znode, or this client may not read it.
        case application
        case recipe(MarkedZnode)
    }

    /// Reads who has created a znode. Its data can be large, so that is read only if its `Stat` leaves any doubt.
    func origin(of path: NodePath) async throws(ZooKeeperError) -> Origin {
        do throws(ZooKeeperError) {
            guard let stat = try await exists(path) else { return .missing }
            guard PathMark.mayBeMarked(stat) else { return .application }
            guard let (data, current) = try await getIfExists(path) else { return .missing }
            guard let znode = MarkedZnode(path, data: data, stat: current) else { return .application }
            return try await hasKeeper(path) ? .application : .recipe(znode)
        } catch  where error.code == .notAuthorized {
            return .application
        }
    }

    /// Stores an application's data and ACL in a marked znode. Returns `nil` if the znode has changed since it was read.
    func adopt(
        _ znode: MarkedZnode, data: [UInt8], mode: CreateMode, acl: [ACL]
    ) async throws(ZooKeeperError) -> Stat? {
        if let obstacle = znode.obstacle(toStoring: data, mode: mode) {
            throw ZooKeeperError(.invalidArgument, operation: "create", path: znode.path, detail: obstacle)
        }
        // Once the znode is adopted, no retry would set its ACL, so a cancellation must not end these steps.
        let outcome = Promise<Result<Stat?, ZooKeeperError>>()
        Task.detached { [self] in
            do throws(ZooKeeperError) {
                try await checkContenders(of: znode.path, before: acl)
                let written = try await claim(znode, data: data, mode: mode)
                if let written { try await apply(acl, toAdopted: znode.path, written, mark: znode.data) }
                outcome.resolve(.success(written))
            } catch {
                outcome.resolve(.failure(error.explainingAdoption(of: znode.path)))
            }
        }
        guard let result = await outcome.valueUnlessCancelled() else {
            throw ZooKeeperError(.cancelled, operation: "create", path: znode.path).withUnknownOutcome
        }
        return try result.get()
    }

    /// Stores only the ACL, whose version decides which call adopts the znode. Returns `nil` if it is not this one.
    /// The mark stays, so that a later call can keep the znode.
    func adoptAsEmptyContainer(
        _ znode: MarkedZnode, acl: [ACL], mayRepeat: Bool
    ) async throws(ZooKeeperError) -> Stat? {
        let request = Request.setACL(znode.path, acl: acl, version: znode.stat.aversion)
        do throws(ZooKeeperError) {
            try await checkContenders(of: znode.path, before: acl)
            _ = try await perform(request, mayRepeat: mayRepeat)
            // The reply has no `Stat`, and the new ACL may deny a read.
            var stat = znode.stat
            stat.aversion += 1
            return stat
        } catch  where error.code == .badVersion {
            return nil
        } catch {
            throw error.explainingAdoption(of: znode.path)
        }
    }

    /// Commits the transaction that decides which call adopts the znode. Returns `nil` if it is not this one.
    private func claim(_ znode: MarkedZnode, data: [UInt8], mode: CreateMode) async throws(ZooKeeperError) -> Stat? {
        do throws(ZooKeeperError) {
            let results = try await direct.commit(Transaction(znode.adoption(storing: data, mode: mode)))
            guard case .set(let written)? = results.last else { throw unexpectedResponse(.commit([])) }
            return written
        } catch  where error.code == .nodeExists || error.code == .badVersion {
            return nil
        } catch  where error.code == .notAuthorized {
            // Another client may have adopted the znode with an ACL of its own.
            guard try await hasKeeper(znode.path) else { throw error }
            return nil
        } catch {
            guard let found = try await readBack(znode.path, after: error), found.stat.version > znode.stat.version,
                found.data == znode.data(afterStoring: data)
            else { throw error }
            return found.stat
        }
    }

    /// Gives a newly adopted znode the ACL of the adopting call. If that fails, restores `mark` and deletes any keeper.
    ///
    /// The default ACL is never applied, so that a call which does not mention one cannot make a private lock public.
    func apply(
        _ acl: [ACL], toAdopted path: NodePath, _ written: Stat, mark: [UInt8]
    ) async throws(ZooKeeperError) {
        guard acl != .sharedOpen else { return }
        do throws(ZooKeeperError) {
            // A late adoption as an empty container may have changed the version, but its ACL must not guard this data.
            _ = try await perform(.setACL(path, acl: acl, version: nil), mayRepeat: true)
        } catch {
            // A repeated request is denied if its first attempt has succeeded and revoked our `admin` permission.
            if error.code == .notAuthorized, let stored = try? await self.acl(of: path).acl, acl.mayBe(stored) {
                return
            }
            let restoration = Transaction.Operation.set(path, data: mark, version: written.version)
            let keeper = (try? await hasKeeper(path)) == true ? [KeeperChild.path(under: path)] : []
            let undo = Transaction(keeper.map { .delete($0, version: nil) } + [restoration])
            throw (try? await direct.commit(undo)) == nil ? error.withUnknownOutcome : error
        }
    }

    /// Throws if `acl` would revoke the public `delete` permission while other sessions are in the queue. A contender
    /// without a login could not delete its znode afterwards, and would keep the lock until its session ended.
    func checkContenders(of path: NodePath, before acl: [ACL]) async throws(ZooKeeperError) {
        guard !acl.publicPermissions.contains(.delete),
            try await self.acl(of: path).acl.publicPermissions.contains(.delete)
        else { return }
        // A contender's name ends with a sequence number. A few are enough, because a session has few of its own.
        let names = try await children(path).filter { Int($0.suffix(10)) != nil }
        for name in names.shuffled().prefix(32) {
            guard let owner = try await exists(path.appending(unchecked: name))?.ephemeralOwner else { continue }
            guard owner != 0, owner != sessionID else { continue }
            throw ZooKeeperError(
                .notEmpty, operation: "adopt", path: path,
                detail: "other clients are using a public lock at this znode, and its new ACL could keep them from "
                    + "releasing it: try again later, or give all of them a login and then call setACL")
        }
    }

    /// Keeps the servers from deleting a container, by giving it a ``KeeperChild``.
    ///
    /// - Returns: `false` if the znode does not exist.
    package func keep(_ path: NodePath) async throws(ZooKeeperError) -> Bool {
        do throws(ZooKeeperError) {
            _ = try await perform(.commit(KeeperChild.creation(under: path)), mayRepeat: true)
            return true
        } catch  where error.code == .nodeExists || error.code == .noNode {
            return error.code == .nodeExists
        } catch {
            // The servers check the permission first, so the child may exist.
            if error.code == .notAuthorized, try await hasKeeper(path) { return true }
            throw error.explainingAdoption(of: path)
        }
    }

    func hasKeeper(_ path: NodePath) async throws(ZooKeeperError) -> Bool {
        try await exists(KeeperChild.path(under: path)) != nil
    }
}

extension ZooKeeperError {
    /// Describes the failure of a step of an adoption, which the caller has not requested itself.
    func explainingAdoption(of path: NodePath) -> ZooKeeperError {
        var error = self
        error.path = path
        error.failedOperation = nil
        guard code == .notAuthorized else { return error }
        error.operation = "adopt"
        error.detail = MarkedZnode.missingPermission
        return error
    }
}

extension [ACL] {
    /// Returns whether a znode with this ACL could show `stored`. The servers hide the hashes of passwords from a client
    /// that lacks the `admin` permission.
    func mayBe(_ stored: [ACL]) -> Bool {
        func matches(_ entry: ACL, _ other: ACL) -> Bool {
            guard entry.permissions == other.permissions else { return false }
            if entry.scheme == ACL.creator.scheme { return other.scheme != ACL.open.scheme }
            let hiddenID = entry.scheme == "digest" ? entry.id.prefix { $0 != ":" } + ":x" : entry.id
            return entry.scheme == other.scheme && (other.id == entry.id || other.id == hiddenID)
        }
        return allSatisfy { entry in stored.contains { matches(entry, $0) } }
            && stored.allSatisfy { other in contains { matches($0, other) } }
    }
}
