public import ZooKeeper

extension ZooKeeperClient {
    /// Removes the ``RunOnce`` results whose paths are children of `parent`, with those paths, if they were stored or
    /// invalidated at least `age` ago by the servers' clock. A later call for such a path computes its result again.
    ///
    /// The method skips a path while a caller holds or awaits its lock, and any path that has other data or children. It
    /// also removes empty paths that other recipes have created there, and the old paths of calls that crashed or failed,
    /// for which it needs the `write` permission on those paths. It lists `parent` in one response, which the
    /// SwiftNIO transport limits to 64 MiB, and then sends only a few requests at a time. Concurrent calls wait for a
    /// lock named `%removal` under `parent`, which has an open ACL. If a full quota leaves no room for that lock, the
    /// method needs the `write` permission on `parent`, and returns early if another removal is running.
    ///
    /// A ``ResultStore`` does the same in the background, so its results need no call of this method.
    ///
    /// A process that hangs during a removal blocks the other removals under `parent` until you stop it.
    ///
    /// - Returns: The number of results whose removal the servers have confirmed. After a lost connection or a busy
    ///   server, some results can remain until the next call.
    /// - Throws: The errors of ``DistributedLock/withLock(timeout:isolation:file:line:_:)``, or `CancellationError` at a
    ///   graceful shutdown. A missing permission for one path is thrown after the other results have been removed.
    @discardableResult
    public func removeRunOnceResults(under parent: String, olderThan age: Duration) async throws -> Int {
        try await ResultRemoval(client: self, parent: NodePath(parent)).run(age: age)
    }

    /// Calls `removeRunOnceResults(under:olderThan:)` with the parent given as a `NodePath`.
    @discardableResult @_disfavoredOverload @_documentation(visibility: internal)
    public func removeRunOnceResults(under parent: NodePath, olderThan age: Duration) async throws -> Int {
        try await ResultRemoval(client: self, parent: parent).run(age: age)
    }
}

/// One call of `removeRunOnceResults`, or one step of the sweep of a ``ResultStore``.
struct ResultRemoval: Sendable {
    private struct Deletion: Sendable {
        var operations: [(path: NodePath, version: Int32)]
        var hasResult: Bool
        /// Whether that znode has more than the start record of a call that has crashed.
        var isCounted: Bool = false

        /// Removes the operation on `path` if that is a result's lock, whose container the servers can delete at any time.
        mutating func omitLock(at path: NodePath) -> Bool {
            guard hasResult, operations.count == 3, operations[1].path == path else { return false }
            operations.remove(at: 1)
            return true
        }
    }

    private struct Candidate: Sendable {
        var path: NodePath
        /// An estimate of the bytes that its read and its deletion take.
        var size: Int
    }

    /// The limit on the paths in flight, behind which the client's heartbeats wait.
    private static let maximumPaths = 64
    /// The same limit for their size.
    private static let maximumBytes = 1 << 20

    /// Larger ages are reduced to this, so that their conversion to `Int64` cannot overflow.
    private static let maximumAgeInMilliseconds = 1e15
    /// A rough allowance for how often a path is sent in the reads and deletes that remove it.
    private static let copiesOfPath = 8

    let client: ZooKeeperClient
    let parent: NodePath
    /// Whether a result stays for as long as the time to live that its own call has specified.
    private let honorsTimeToLive: Bool
    private let firstDenial = Promise<LockError>()
    /// Resolves when a connection loss or a busy server has left some old results in place.
    private let interruption = Promise<LockError>()
    /// Resolves when another removal has replaced one without a lock.
    private let takeover = Promise<Void>()

    init(client: ZooKeeperClient, parent: NodePath, honorsTimeToLive: Bool = false) {
        self.honorsTimeToLive = honorsTimeToLive
        self.client = client
        self.parent = parent
    }

    /// Removes the results that are at least `age` old, and returns how many it has removed. The fence keeps other
    /// removals from deleting at the same time.
    func run(age: Duration) async throws -> Int {
        guard age >= .zero else {
            throw LockError.session(
                ZooKeeperError(
                    .invalidArgument, operation: "remove results", path: parent,
                    detail: "the age must not be negative, but is \(age)"))
        }
        let removedCount = try await RemovalFence.with(under: parent, on: client) { fence in
            let all = try await fence.listChildren(on: client)
            var names = all.filter(SweepPosition.mayExpire)[...]
            var count = 0
            // Once another removal has taken over, every further delete would fail.
            while !names.isEmpty, takeover.current == nil {
                if client.mustStopCurrentTask { throw CancellationError() }
                count += try await remove(names.prefix(Self.maximumPaths), olderThan: age, at: fence.time, fence)
                names = names.dropFirst(Self.maximumPaths)
            }
            if all.contains(SweepPosition.name) { await SweepPosition(under: parent, client).deleteIfLast(fence) }
            if let denial = firstDenial.current { throw denial }
            return count
        }
        // `nil` means that the quota is full and either the parent is missing or another removal may be running.
        return removedCount ?? 0
    }

    /// Throws if an old path remains because of an interruption or a missing permission.
    func checkCompletion() throws(LockError) {
        if let error = interruption.current ?? firstDenial.current { throw error }
    }

    /// Removes the old paths among `names`, and returns how many results it has removed.
    ///
    /// - Parameter now: The servers' time at which the ages are measured, in milliseconds.
    @discardableResult
    func remove(_ names: ArraySlice<String>, olderThan age: Duration, at now: Int64, _ fence: RemovalFence) async throws
        -> Int
    {
        let cutoff = now - Int64(min(age / .milliseconds(1), Self.maximumAgeInMilliseconds).rounded(.up))
        let paths = names.map { parent.appending(unchecked: $0) }
        var old = try await inspect(paths, fence) { path async throws(ZooKeeperError) -> Candidate? in
            var stat = try await client.exists(path.appending(unchecked: RunOnce.resultName))
            // A call that never joined its queue leaves no result, but can leave an unused lock. Use that lock's age.
            if stat == nil { stat = try await unusedLock(under: path) }
            // It can also leave an empty path, and so does an application that deletes a result itself.
            if stat == nil { stat = try await emptyPath(path, createdBy: cutoff) }
            guard let stat, stat.mtime <= cutoff else { return nil }
            return Candidate(path: path, size: Int(stat.dataLength) + Self.copiesOfPath * path.string.utf8.count)
        }[...]
        var count = 0
        // Limit the bytes in flight, because the client's heartbeats wait behind them.
        while let largest = old.map(\.size).max() {
            let part = old.prefix(max(1, Self.maximumBytes / largest))
            let deletions = try await inspect(part.map(\.path), fence) { path async throws(ZooKeeperError) in
                try await self.deletions(for: path, writtenBy: cutoff, now: now)
            }
            count += try await commit(deletions, fence)
            old = old.dropFirst(part.count)
        }
        return count
    }

    /// Returns the `Stat` of an empty path that has the mark of a recipe.
    ///
    /// The containers of releases before 2.0.0 have no mark, so only the servers can distinguish them from an
    /// application's empty znode. Servers before 3.10 delete one only after it has had a child, so this gives it one.
    private func emptyPath(_ path: NodePath, createdBy cutoff: Int64) async throws(ZooKeeperError) -> Stat? {
        guard let stat = try await blankStat(of: path), stat.numChildren == 0 else { return nil }
        let isMarked = stat.dataLength > 0
        if isMarked { return stat }
        guard stat.cversion == 0, stat.ctime <= cutoff else { return nil }
        var transaction = Transaction()
        transaction.create(path.appending(unchecked: RunOnce.lockName))
        transaction.delete(path.appending(unchecked: RunOnce.lockName))
        // After a failure, the next removal tries again.
        _ = try? await client.direct.commit(transaction)
        return nil
    }

    /// Returns the lock's `Stat` if it is empty. The servers do not delete it if an entry has created it, or if it has
    /// never had a contender.
    private func unusedLock(under path: NodePath) async throws(ZooKeeperError) -> Stat? {
        try await client.exists(path.appending(unchecked: RunOnce.lockName)).flatMap { $0.numChildren == 0 ? $0 : nil }
    }

    /// Returns the operations that remove a path. They fail if its result changes, or if its lock has a contender.
    ///
    /// - Returns: `nil` if the path is missing, its result is too recent, or it may contain an application's data or
    ///   znodes.
    private func deletions(for path: NodePath, writtenBy cutoff: Int64, now: Int64) async throws(ZooKeeperError)
        -> Deletion?
    {
        let result = path.appending(unchecked: RunOnce.resultName)
        var deletion = Deletion(operations: [], hasResult: false)
        var startZxid: Int64?
        var creationZxid: Int64?
        if let (data, stat) = try await client.getIfExists(result) {
            guard stat.mtime <= cutoff, let record = RunOnceRecord(data) else { return nil }
            creationZxid = stat.czxid
            if record.kind == .started { startZxid = stat.czxid }
            if honorsTimeToLive, let timeToLive = record.timeToLive, now - stat.mtime <= timeToLive { return nil }
            deletion = Deletion(
                operations: [(result, stat.version)], hasResult: true,
                isCounted: !record.isUnused)
        }
        guard let folder = try await blankStat(of: path, resultCreatedBy: creationZxid) else { return nil }
        // A keeper is an empty child that keeps the servers from deleting a container. It does not prevent a removal.
        let keeper = path.appending(unchecked: KeeperChild.name)
        if deletion.hasResult, folder.numChildren > 1, let stat = try await client.exists(keeper) {
            deletion.operations.append((keeper, stat.version))
        }
        let childrenBesidesResult = Int(folder.numChildren) - deletion.operations.count
        switch childrenBesidesResult {
        case 0 where deletion.hasResult || folder.dataLength > 0: break
        case 1:
            let lock = path.appending(unchecked: RunOnce.lockName)
            guard let (data, stat) = try await client.getIfExists(lock) else {
                // The other child is an application's, unless the servers have just deleted the lock's container.
                let childCount = try await client.exists(path).map { Int($0.numChildren) }
                guard deletion.hasResult, childCount == deletion.operations.count else { return nil }
                break
            }
            // An empty znode with the lock's name could be an application's, unless there is a result next to it.
            let isDisposable = ParentData(data).isDisposable(data) || (PathMark.isBlank(data) && deletion.hasResult)
            let isEphemeral = stat.ephemeralOwner != 0
            guard !isEphemeral, isDisposable, stat.numChildren == 0 else { return nil }
            deletion.operations.append((lock, stat.version))
        default: return nil
        }
        // A caller that fails deletes an unused start record without the fence, and a new result can get the same version.
        // That needs version 0 of the path, so raise it, and then check that the record is still the one that was read.
        var version = folder.version
        if deletion.hasResult, !deletion.isCounted, version == 0 {
            guard folder.czxid == startZxid, let raised = try await raiseVersion(of: path) else { return nil }
            version = raised
        }
        if let startZxid, try await client.exists(result)?.czxid != startZxid { return nil }
        deletion.operations.append((path, version))
        return deletion
    }

    /// Returns the new version of a blank path, or `nil` if it has changed.
    private func raiseVersion(of path: NodePath) async throws(ZooKeeperError) -> Int32? {
        do {
            return try await client.direct.set(path, data: PathMark.blank, version: 0).version
        } catch  where error.code == .noNode || error.code == .badVersion {
            return nil
        }
    }

    /// Returns the `Stat` of a result's path, unless that is missing or contains an application's data.
    ///
    /// - Parameter zxid: The transaction that has created the path's record, if it has one.
    private func blankStat(of path: NodePath, resultCreatedBy zxid: Int64? = nil) async throws(ZooKeeperError) -> Stat?
    {
        guard let stat = try await client.exists(path) else { return nil }
        // A path has its mark from its creation, and data of another length need not be read.
        guard stat.dataLength == PathMark.blank.count else { return stat.dataLength == 0 ? stat : nil }
        // An entry has created the path with its record, and nothing has replaced the mark.
        if stat.czxid == zxid, stat.version == 0 { return stat }
        return try await client.getIfExists(path).flatMap { PathMark.isBlank($0.data) ? $0.stat : nil }
    }

    /// Removes several results in one transaction, leaving out those that make it fail, and returns how many it has
    /// removed. The fence adds a check that fails if another removal may have begun.
    private func commit(_ deletions: [Deletion], _ fence: RemovalFence) async throws -> Int {
        var deletions = deletions
        while !deletions.isEmpty {
            try fence.lease?.checkHeld()
            var transaction = Transaction()
            let operations = deletions.flatMap(\.operations)
            for (path, version) in operations { transaction.delete(path, version: version) }
            do throws(ZooKeeperError) {
                _ = try await client.direct.commit(fence.guard(transaction))
                return deletions.count(where: \.isCounted)
            } catch {
                // A repeated transaction could delete a recreated result, so leave these to the next call.
                if error.isRetriable {
                    interruption.resolve(.session(error))
                    await error.pauseIfBusy()
                    return 0
                }
                guard let failed = error.failedOperation else { throw LockError.session(error) }
                let deletionIndexByOperation = deletions.indices.flatMap {
                    repeatElement($0, count: deletions[$0].operations.count)
                }
                guard deletionIndexByOperation.indices.contains(failed) else {
                    // The fence's check, which follows the deletes, has failed. Either this removal has lost its lock,
                    // or it had none and must leave the rest to the other one.
                    if let lease = fence.lease { throw lease.recordDeletedNode() }
                    takeover.resolve(())
                    return 0
                }
                let failedDeletion = deletionIndexByOperation[failed]
                if error.code == .noNode {
                    // The servers can delete a lock's container at any time, which is no reason to keep its result.
                    let hasOmittedLock = deletions[failedDeletion].omitLock(at: operations[failed].path)
                    if hasOmittedLock { continue }
                }
                deletions.remove(at: failedDeletion)
                guard error.code == .notAuthorized else { continue }
                firstDenial.resolve(.session(error))
                // The others probably have the same ACL, and would each cause the rest to be sent again.
                var count = 0
                for deletion in deletions { count += try await commit([deletion], fence) }
                return count
            }
        }
        return 0
    }

    /// Reads the paths concurrently, and leaves out those that the client may not read. It records the first such
    /// denial, which `run` throws after it has removed the other results.
    private func inspect<Value: Sendable>(
        _ paths: [NodePath], _ fence: RemovalFence,
        _ request: @escaping @Sendable (NodePath) async throws(ZooKeeperError) -> Value?
    ) async throws -> [Value] {
        try await paths.concurrentMap { path -> Value? in
            do {
                return try await CallPlan.unlimited.retry(with: client, on: parent, holding: fence.lease) {
                    () async throws(ZooKeeperError) in try await request(path)
                }
            } catch LockError.session(let error) where error.code == .notAuthorized {
                firstDenial.resolve(.session(error))
                return nil
            }
        }.compactMap(\.self)
    }
}
