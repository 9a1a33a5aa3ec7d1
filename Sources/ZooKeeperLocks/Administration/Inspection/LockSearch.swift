public import ZooKeeper

extension ZooKeeperClient {
    /// Returns all locks at and beneath `root` that somebody holds, sorted by path. The result is empty if `root` does
    /// not exist.
    ///
    /// This reads every znode there, up to 256 at the same time. Znodes that may not be read, or that are deleted in
    /// the meantime, are skipped.
    ///
    /// - Throws: `ZooKeeperError`: `notAuthorized` if `root` itself may not be listed, or what any request may throw.
    public func locks(beneath root: NodePath) async throws(ZooKeeperError) -> [LockSummary] {
        try await searchLocks(beneath: root) { _ in }.locks
    }

    /// Does the same as ``locks(beneath:)``, but also returns the znodes that were skipped for lack of permission.
    /// Calls `onProgress` after each znode with the number of znodes read so far.
    package func searchLocks(
        beneath root: NodePath, onProgress: @escaping @Sendable (Int) -> Void
    ) async throws(ZooKeeperError) -> LockSearchResult {
        let result = await withTaskGroup(of: LockSearch.Look.self) { group in
            await LockSearch.search(root, self, in: &group, onProgress)
        }
        var found = try result.get()
        found.locks.sort { $0.path.string < $1.path.string }
        found.denied.sort { $0.string < $1.string }
        return found
    }
}

/// The outcome of a search for locks.
package struct LockSearchResult: Sendable {
    package var locks: [LockSummary] = []
    /// The znodes whose children the client has no permission to list. Locks may be held at or beneath them.
    package var denied: [NodePath] = []

    package init() {}
}

private enum LockSearch {
    /// The number of znodes that are read at the same time.
    static let width = 256

    struct Finding: Sendable {
        var lock: LockSummary?
        /// Children that are not contenders: there may be locks beneath them.
        var beneath: [NodePath]
    }

    // A struct: a task group of tuples with such a result returns nothing, or garbage, in a release build (Swift
    // 6.3.1).
    struct Look: Sendable {
        var path: NodePath
        var finding: Result<Finding, ZooKeeperError>
    }

    /// Keeps the servers busy: as soon as one answer has come, the next znode is read.
    static func search(
        _ root: NodePath, _ client: ZooKeeperClient, in group: inout TaskGroup<Look>,
        _ onProgress: @Sendable (Int) -> Void
    ) async -> Result<LockSearchResult, ZooKeeperError> {
        var found = LockSearchResult()
        var pending = [root]
        var (running, done) = (0, 0)
        while true {
            while running < width, let path = pending.popLast() {
                group.addTask { await Look(path: path, finding: result(at: path, client)) }
                running += 1
            }
            guard let look = await group.next() else { return .success(found) }
            running -= 1
            done += 1
            switch look.finding {
            case .success(let finding):
                if let lock = finding.lock { found.locks.append(lock) }
                pending += finding.beneath
            // The znode was deleted in the meantime.
            case .failure(let error) where error.code == .noNode: break
            case .failure(let error) where error.code == .notAuthorized && look.path != root:
                found.denied.append(look.path)
            case .failure(let error):
                group.cancelAll()
                return .failure(error)
            }
            onProgress(done)
        }
    }

    private static func result(at path: NodePath, _ client: ZooKeeperClient) async -> Result<Finding, ZooKeeperError> {
        do throws(ZooKeeperError) {
            return .success(try await finding(at: path, client))
        } catch {
            return .failure(error)
        }
    }

    private static func finding(at path: NodePath, _ client: ZooKeeperClient) async throws(ZooKeeperError) -> Finding {
        let names = QueueNames(try await client.children(path))
        let beneath = names.others
            // The servers' own znodes.
            .filter { path != .root || $0 != "zookeeper" }
            .map { path.appending(unchecked: $0) }
        for (index, name) in names.contenders.enumerated() {
            guard let holder = try await QueueReader.entry(name, at: path, client) else { continue }
            let claims = names.contenders[index...].map(\.claim)
            let permits = claims.count > 1 ? try await QueueReader(client, path).permits(names.contenders) : nil
            let waiting = claims.count - QueueSnapshot.holderCount(of: claims, permits: permits)
            let lock = LockSummary(path: path, holder: holder, waiting: waiting)
            return Finding(lock: lock, beneath: beneath)
        }
        return Finding(lock: nil, beneath: beneath)
    }
}
