public import ZooKeeper

/// Changes the number of permits or stripes of a path that is in use.
///
/// In a rolling update, old programs know only the former number, and new ones name both
/// (``DistributedSemaphore/init(_:permits:replacing:client:options:)``,
/// ``StripedLock/init(_:stripes:replacing:client:options:)``). All of them count by the former number as long as the
/// path has it. When the last of the old programs is gone, change the path with one of these methods, once. From then
/// on, programs that name only the former number are refused.
extension ZooKeeperClient {
    /// Changes the number of permits of the semaphore at `path`.
    ///
    /// ```swift
    /// try await client.changePermits(of: "/shop/exports", to: 9)
    /// ```
    ///
    /// This waits like a contender that wants all permits, until every contender ahead is gone. Contenders behind it
    /// wait a moment longer than usual, and then enter the queue again, in any order. Nobody ever holds permits counted
    /// by the former number while somebody else holds permits counted by the new one.
    ///
    /// The servers never remove a path whose number was changed. Delete it when it is not needed any more. A path that
    /// does not exist is created.
    ///
    /// - Parameters:
    ///   - path: The znode of the semaphore.
    ///   - permits: The new number of permits.
    ///   - acl: The rights on the path, if it is created. An existing path keeps its rights.
    ///   - timeout: The longest time to wait in all; `nil` for no limit.
    /// - Throws: ``LockError/permitsDisagree(_:expected:found:)`` if the path does not belong to a semaphore;
    ///   ``LockError/timedOut(_:ahead:holder:)``, ``LockError/cancelled(_:)`` or ``LockError/lost(_:_:token:)``, after
    ///   which nothing has changed; ``LockError/session(_:)`` if ZooKeeper refuses. The rights to create and delete are
    ///   needed on the path's parent, too. If `ZooKeeperError.outcomeIsUnknown` is set, call the method again.
    public func changePermits(
        of path: String, to permits: Int, acl: [ACL] = [.open], timeout: Duration? = nil
    ) async throws(LockError) {
        let begin = ContinuousClock.now
        let patience = Patience(timeout)
        let semaphore = try checked { () throws(ZooKeeperError) in
            try self.semaphore(path, permits: permits, options: Self.changing(acl, "changes to \(permits) permits"))
        }
        let data = ParentData.semaphore(permits)
        while let old = try await stored(semaphore.path, orCreate: data, acl, patience) {
            guard let found = ParentData(old).permits else {
                throw .permitsDisagree(semaphore.path, expected: permits, found: nil)
            }
            // An abandoned update may have set permits aside. Replacing the path gives them back.
            if found == permits, try await !hasReserve(semaphore.path, patience) { return }
            let entrance = try checked { () throws(ZooKeeperError) in
                try QueueEntrance(
                    semaphore.path, client: self, configuration: QueueConfiguration(semaphore.options),
                    policy: .whole(of: found),
                    operation: "semaphore")
            }
            do throws(LockError) {
                let lease = try await entrance.acquire(
                    timeout: timeout?.rest(since: begin), onPosition: nil, file: #fileID, line: #line)
                return try await replace(semaphore.path, data, lease, within: timeout?.rest(since: begin))
            } catch {
                // Somebody else has changed the number in the meantime.
                guard case .permitsDisagree(_, _, _?) = error else { throw error }
            }
        }
    }

    /// Changes the number of stripes of the striped lock at `path`.
    ///
    /// This takes the lock on `path` itself, and then all existing stripes, like a contender that needs a key of each.
    /// Otherwise it works like ``changePermits(of:to:acl:timeout:)``: nobody ever holds a key by the former layout
    /// while somebody else holds a key by the new one.
    ///
    /// - Throws: What ``changePermits(of:to:acl:timeout:)`` throws, but
    ///   ``LockError/stripesDisagree(_:expected:found:)`` if the path does not belong to a striped lock.
    ///   ``LockError/session(_:)`` with `invalidArgument` also if the path has more than ``MultiLock/maximumPaths``
    ///   stripes: delete such a path when nobody uses it.
    public func changeStripes(
        of path: String, to stripes: Int, acl: [ACL] = [.open], timeout: Duration? = nil
    ) async throws(LockError) {
        let begin = ContinuousClock.now
        let patience = Patience(timeout)
        let options = Self.changing(acl, "changes to \(stripes) stripes")
        let lock = try checked { () throws(ZooKeeperError) in
            try stripedLock(path, stripes: stripes, options: options)
        }
        while let old = try await stored(lock.path, orCreate: lock.layout.data, acl, patience) {
            guard let found = StripeLayout(old) else {
                throw .stripesDisagree(lock.path, expected: lock.layout, found: nil)
            }
            if found == lock.layout { return }
            // New stripes get the access rights of the path.
            var options = options
            options.acl = try await rights(on: lock.path, patience) ?? acl
            let all = try checked { [options] () throws(ZooKeeperError) in
                try MultiLock(
                    (0..<found.count).map { found.path(ofStripe: $0, at: lock.path) }, stripes: (lock.path, found),
                    client: self, options: options, operation: "change of stripes")
            }
            // The path comes first, since its holder may still ask for a key.
            let pathLease = try await checked { [options] () throws(ZooKeeperError) in
                try QueueEntrance(
                    lock.path, client: self, configuration: QueueConfiguration(options), policy: .exclusive,
                    parentData: old,
                    operation: "change of stripes")
            }.acquire(timeout: timeout?.rest(since: begin), onPosition: nil, file: #fileID, line: #line)
            do throws(LockError) {
                let lease = try await all.acquire(timeout: timeout?.rest(since: begin))
                try await replace(lock.path, lock.layout.data, lease, pathLease, within: timeout?.rest(since: begin))
                return await pathLease.release()
            } catch {
                await pathLease.release()
                guard case .stripesDisagree(_, _, _?) = error else { throw error }
            }
        }
    }

    private func replace(
        _ path: NodePath, _ data: [UInt8], _ lease: Lease, _ pathLease: Lease? = nil, within timeout: Duration?
    ) async throws(LockError) {
        do throws(LockError) {
            // A timeout of zero does not limit the wait for the servers.
            let limit = timeout == .zero ? configuration.requestTimeout : timeout
            try await PathReplacement(path: path, client: self, data: data, lease: lease, pathLease: pathLease)
                .run(by: limit.map { .now + $0.bounded })
        } catch {
            await lease.release()
            throw error
        }
        await lease.release()
    }

    /// Returns the rights on the path; `nil` if the path is gone.
    private func rights(on path: NodePath, _ patience: Patience) async throws(LockError) -> [ACL]? {
        try await patience.ask(about: path) { () async throws(ZooKeeperError) -> [ACL]? in
            do throws(ZooKeeperError) {
                let acl = try await acl(of: path).acl
                try acl.checkHashes(of: path)
                return acl
            } catch {
                guard error.code == .noNode else { throw error }
                return nil
            }
        }
    }

    private func hasReserve(_ path: NodePath, _ patience: Patience) async throws(LockError) -> Bool {
        try await patience.ask(about: path) { () async throws(ZooKeeperError) in
            PermitReserve(try await childrenIfExists(path) ?? []).permits > 0
        }
    }

    /// Returns the data of the path; `nil` if it is from this call, so that there is nothing to change. A path without
    /// data was made as somebody's parent, or by hand.
    private func stored(
        _ path: NodePath, orCreate data: [UInt8], _ acl: [ACL], _ patience: Patience
    ) async throws(LockError) -> [UInt8]? {
        try await patience.ask(about: path) { () async throws(ZooKeeperError) in
            while true {
                if let (found, stat) = try await getIfExists(path) {
                    guard found.isEmpty else { return found }
                    do throws(ZooKeeperError) {
                        try await set(path, data: data, version: stat.version)
                        return nil
                    } catch {
                        guard error.code == .badVersion || error.code == .noNode else { throw error }
                        continue
                    }
                }
                if try await createQueue(path, data: data, acl: acl) { return nil }
            }
        }
    }

    /// Creates the path of a queue if it is missing.
    ///
    /// - Returns: Whether it was missing.
    /// - Throws: `ZooKeeperError`: `invalidACL` if these rights let nobody enter the queue, or what any request may
    ///   throw.
    @discardableResult
    func createQueue(
        _ path: NodePath, data: [UInt8], mode: CreateMode = .persistent, acl: [ACL]
    ) async throws(ZooKeeperError) -> Bool {
        if let failure = acl.lockout { throw failure.error(operation: "create", path: path) }
        return try await createIfMissing(path, data: data, mode: mode, acl: acl)
    }

    private func checked<R>(_ body: () throws(ZooKeeperError) -> R) throws(LockError) -> R {
        do throws(ZooKeeperError) {
            return try body()
        } catch {
            throw .session(error)
        }
    }

    private static func changing(_ acl: [ACL], _ label: String) -> DistributedLock.Options {
        var options = DistributedLock.Options()
        options.acl = acl
        options.label = label
        return options
    }
}
