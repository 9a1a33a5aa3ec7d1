import ZooKeeper

/// Replaces a path by one with another number of permits or stripes.
///
/// The number is stored in the data of the path. Contenders that wait there have read the old number and would go on
/// counting by it. So a holder of all permits or stripes replaces the path as a whole. One transaction deletes all
/// contenders, which are the replacer itself and those that wait behind it, deletes the path, and creates it anew. A
/// path that has children cannot be deleted, so a contender that has come in the meantime is never overlooked: the
/// transaction fails as a whole and is tried again. At no moment does one program count by the old number and another
/// one by the new, and a replacer that is killed leaves nothing to clean up.
///
/// The last contender in a queue is deleted first. The contender behind the head would take the removal of the head's
/// znode as its grant, unless it had heard before that its own znode is gone. Watch events arrive in the order of the
/// operations in the transaction.
///
/// The contenders that waited find their znodes gone, enter the queue again, as they do whenever somebody deletes their
/// znodes, and read the new number. Programs of every version do that.
struct PathReplacement: Sendable {
    let path: NodePath
    let client: ZooKeeperClient
    /// The data of the new path.
    let data: [UInt8]
    /// A lease on all permits or stripes of the path.
    let lease: Lease
    /// For stripes, a lease on the path itself, which a program may use as a plain lock.
    var pathLease: Lease?

    /// Replaces the path, and tries again while contenders come and go.
    ///
    /// - Throws: ``LockError/lost(_:_:token:)`` if the lease is lost; ``LockError/cancelled(_:)``;
    ///   ``LockError/timedOut(_:ahead:holder:)`` after `deadline`; ``LockError/session(_:)``, with `notEmpty` if the
    ///   path has children that are not contenders.
    func run(by deadline: ContinuousClock.Instant?) async throws(LockError) {
        var raisesVersion = true
        while true {
            do throws(ZooKeeperError) {
                return try await ZooKeeperClient.answering(by: deadline) { () async throws(ZooKeeperError) in
                    _ = try await client.commit(try await transaction(raisesVersion: raisesVersion))
                }
            } catch {
                switch error.code {
                // A contender has come or gone between the listing and the transaction.
                case .noNode where error.operation == "commit", .notEmpty where error.operation == "commit",
                    .badVersion:
                    try checkHeld()
                // That takes the right to write, which the rest does not.
                case .notAuthorized where error.operation == "commit" && raisesVersion: raisesVersion = false
                case _ where error.outcomeIsUnknown:
                    if try await isDone(after: error, by: deadline) { return }
                    try checkHeld()
                case _ where error.isRetriable:
                    try checkHeld()
                    await error.pauseIfBusy()
                default:
                    throw .session(error)
                }
            }
            if Task.isCancelled { throw .cancelled(path) }
            if let deadline, ContinuousClock.now >= deadline { throw .timedOut(path, ahead: 0, holder: nil) }
        }
    }

    private func checkHeld() throws(LockError) {
        try lease.checkHeld()
        try pathLease?.checkHeld()
    }

    /// Returns whether the transaction was committed although its answer was lost. Nobody else deletes the lease's
    /// znode and also creates the path anew, after the lease was granted, with the new number.
    func isDone(
        after loss: ZooKeeperError, by deadline: ContinuousClock.Instant?
    ) async throws(LockError) -> Bool {
        // The lease may be over, since it takes long to notice that a connection is lost. And the caller has to be told
        // what has become of the path, even if that takes a moment longer than the timeout.
        let usual = ContinuousClock.now + client.configuration.requestTimeout
        let limit = deadline.map { min(usual, max($0, .now + .seconds(1))) } ?? usual
        do throws(LockError) {
            return try await Patience.until(limit).ask(about: path) { () async throws(ZooKeeperError) in
                try await client.sync(path)
                guard try await client.exists(lease.node) == nil, let found = try await client.getIfExists(path) else {
                    return false
                }
                return found.data == data && found.stat.czxid > lease.fencingToken.rawValue
            }
        } catch {
            throw .session(loss)
        }
    }

    /// - Parameter raisesVersion: Whether to give the new path a version that the former one never had.
    private func transaction(raisesVersion: Bool) async throws(ZooKeeperError) -> Transaction {
        let (acl, stat) = try await client.acl(of: path)
        try acl.checkHashes(of: path)
        var transaction = Transaction()
        // A replacer that has lost its place must not delete other contenders, which may hold the lock by then.
        for node in lease.contender.nodes { transaction.check(node) }
        if let pathLease { transaction.check(pathLease.node) }
        let names = try await client.children(path)
        let stripes = names.filter { StripeLayout.isStripe($0) }
        try delete(names.filter { !StripeLayout.isStripe($0) }, in: path, &transaction)
        for (stripe, names) in try await contents(of: stripes.map { path.appending(unchecked: $0) }) {
            try delete(names, in: stripe, &transaction)
            transaction.delete(stripe)
        }
        transaction.delete(path, version: stat.version)
        // Persistent, so that the number is still there after the path has not been used for a long time.
        transaction.create(path, data: data, mode: .persistent, acl: acl)
        // A program that sets permits aside by the former number, or has found a path without data, names the version
        // that it has read. So no version may come again. There are few: hardly anything else writes to the path.
        if raisesVersion, stat.version < 1000 {
            for _ in 0...stat.version { transaction.set(path, data: data) }
        }
        return transaction
    }

    /// Adds the deletion of all contenders in `queue`, the last contender first.
    private func delete(
        _ names: [String], in queue: NodePath, _ transaction: inout Transaction
    ) throws(ZooKeeperError) {
        var contenders: [ContenderName] = []
        for name in names {
            guard let contender = ContenderName(name) else {
                throw ZooKeeperError(
                    .notEmpty, operation: "change", path: queue,
                    detail: "\(name) is not a contender: delete or move it, then try again")
            }
            contenders.append(contender)
        }
        for contender in contenders.sorted(by: { $1.precedes($0) }) {
            transaction.delete(queue.appending(unchecked: contender.string))
        }
    }

    private struct Content: Sendable {
        var stripe: NodePath
        var names: Result<[String], ZooKeeperError>
    }

    /// Lists all stripes at once: the longer it takes, the more contenders come and go in the meantime.
    private func contents(of stripes: [NodePath]) async throws(ZooKeeperError) -> [(NodePath, [String])] {
        let contents = await withTaskGroup(of: Content.self) { group in
            for stripe in stripes {
                group.addTask {
                    do throws(ZooKeeperError) {
                        return Content(stripe: stripe, names: .success(try await client.childrenIfExists(stripe) ?? []))
                    } catch {
                        return Content(stripe: stripe, names: .failure(error))
                    }
                }
            }
            return await group.reduce(into: [Content]()) { $0.append($1) }
        }
        var all: [(NodePath, [String])] = []
        for content in contents { all.append((content.stripe, try content.names.get())) }
        return all
    }
}

extension [ACL] {
    /// Checks that these rights, as they were read from `path`, can be given to another znode.
    ///
    /// - Throws: `ZooKeeperError` with the code `notAuthorized` if the servers hide the hashes of passwords, as they do
    ///   from sessions without the right to change the access rights.
    func checkHashes(of path: NodePath) throws(ZooKeeperError) {
        guard contains(where: { $0.scheme == "digest" && $0.id.hasSuffix(":x") }) else { return }
        throw RequestFailure(.notAuthorized).lacking("admin", on: path).error(operation: "get ACL", path: path)
    }
}
