public import ZooKeeper

extension ZooKeeperClient {
    /// Returns all held locks at or under `root`, sorted by path. The result is empty if `root` does not exist.
    ///
    /// This method reads every znode in the subtree, up to 256 concurrently and at a limited rate. It skips znodes that the
    /// client is not allowed to read and znodes that are deleted during the search.
    ///
    /// - Throws: `ZooKeeperError` with the code `notAuthorized` if the client is not allowed to list `root` itself, or
    ///   one of the errors common to all requests.
    public func locks(under root: NodePath) async throws(ZooKeeperError) -> [LockSummary] {
        try await searchLocks(under: root) { _ in }.locks
    }

    /// Does the same as ``locks(under:)``, but also returns the znodes that were skipped for lack of permission.
    /// Calls `onVisit` for each znode that is not a contender, after its parent.
    package func searchLocks(
        under root: NodePath, onVisit: (VisitedZnode) -> Void
    ) async throws(ZooKeeperError) -> LockSearchResult {
        let result = await withTaskGroup(of: LockSearch.Visit.self) { group in
            await LockSearch.search(root, self, in: &group, onVisit)
        }
        var found = try result.get()
        try await found.findAwaitedLocks(self)
        found.locks.sort { $0.path.string < $1.path.string }
        found.denied.sort { $0.string < $1.string }
        found.possibleJobs.sort { $0.string < $1.string }
        found.unmatchedWitnesses.sort { $0.string < $1.string }
        return found
    }
}

/// A znode that a search has listed.
package struct VisitedZnode: Sendable {
    package let path: NodePath
    package let stat: Stat
    /// The number of its children that are contenders, including the znodes of a ``PermitReserve``.
    package let contenderCount: Int
    package var witnessCount: Int = 0
    let reservedPermits: Int
}

package struct LockSearchResult: Sendable {
    package var locks: [LockSummary] = []
    /// When the holders acquired their locks, where that is known; see ``QueueSnapshot/holdingSince``.
    package var holdingSince: [NodePath: Int64] = [:]
    package var permitUsage: [NodePath: PermitUsage] = [:]
    /// The znodes whose children the client has no permission to list. Locks may be held at or beneath them.
    package var denied: [NodePath] = []
    /// The znodes that have a child with the name of one of a job's znodes.
    package var possibleJobs: [NodePath] = []
    /// The witnesses whose contenders are not listed. Each blocks its lock.
    package var unmatchedWitnesses: [NodePath] = []

    package init() {}
}

enum LockSearch {
    static let maximumConcurrentReads = 256
    /// Limits a search to 10,000 znodes a second, so that a large tree leaves most of a server's time to other clients.
    static let timePerZnode: Duration = .microseconds(100)

    struct Finding: Sendable {
        var znode: VisitedZnode
        var lock: LockSummary?
        var holdingSince: Int64?
        var permitUsage: PermitUsage?
        /// The children that are not contenders, and may therefore contain more locks.
        var beneath: [NodePath]
    }

    // See `NumberedResult` for why this is a struct.
    struct Visit: Sendable {
        var path: NodePath
        var finding: Result<Finding, ZooKeeperError>
    }

    /// Searches the subtree, starting a new read as soon as each response arrives.
    static func search(
        _ root: NodePath, _ client: ZooKeeperClient, in group: inout TaskGroup<Visit>,
        _ onVisit: (VisitedZnode) -> Void
    ) async -> Result<LockSearchResult, ZooKeeperError> {
        var found = LockSearchResult()
        var pending = [root]
        var running = 0
        var done = 0
        var roundStart = ContinuousClock.now
        while true {
            while running < maximumConcurrentReads, let path = pending.popLast() {
                group.addTask { await Visit(path: path, finding: result(at: path, client)) }
                running += 1
            }
            guard let visit = await group.next() else { return .success(found) }
            running -= 1
            done += 1
            switch visit.finding {
            case .success(let finding):
                if let lock = finding.lock { found.locks.append(lock) }
                found.holdingSince[visit.path] = finding.holdingSince
                found.permitUsage[visit.path] = finding.permitUsage
                if finding.beneath.contains(where: { ChildName($0.nameString) == .jobNode }) {
                    found.possibleJobs.append(visit.path)
                }
                for child in finding.beneath {
                    if Witness.isWitness(child.nameString) {
                        found.unmatchedWitnesses.append(child)
                    } else {
                        pending.append(child)
                    }
                }
                onVisit(finding.znode)
            // The znode was deleted in the meantime.
            case .failure(let error) where error.code == .noNode: break
            case .failure(let error) where error.code == .notAuthorized && visit.path != root:
                found.denied.append(visit.path)
            case .failure(let error):
                group.cancelAll()
                return .failure(error)
            }
            if done.isMultiple(of: maximumConcurrentReads) {
                // Limit the rate, to leave most of the server's time to other clients. After a cancellation, the next
                // read fails.
                try? await Task.sleep(until: roundStart + timePerZnode * maximumConcurrentReads)
                roundStart = .now
            }
        }
    }

    private static func result(at path: NodePath, _ client: ZooKeeperClient) async -> Result<Finding, ZooKeeperError> {
        await client.retryingWhileBusy { () async throws(ZooKeeperError) in try await finding(at: path, client) }
    }

    /// Lists one znode, and describes its lock if it has a holder.
    private static func finding(at path: NodePath, _ client: ZooKeeperClient, listingCount: Int = 1)
        async throws(ZooKeeperError) -> Finding
    {
        let (children, parent) = try await client.childrenAndStat(path)
        let names = QueueNames(children)
        let znode = VisitedZnode(
            path: path, stat: parent, contenderCount: names.contenders.count,
            witnessCount: names.witnesses.count,
            reservedPermits: PermitReserve(among: names.contenders).permits)
        let beneath = names.others
            // Skip ZooKeeper's own system znodes.
            .filter { path != .root || $0 != "zookeeper" }
            .filter { ChildName($0) != .anchor }
            .map { path.appending(unchecked: $0) }
        guard let first = names.contenders.first else { return Finding(znode: znode, beneath: beneath) }
        let remaining = try await QueueReader.firstRemaining(of: names.contenders, at: path, client)
        if remaining == nil, listingCount < QueueReader.maximumListings {
            return try await finding(at: path, client, listingCount: listingCount + 1)
        }
        let (index, holder) = remaining ?? (0, QueueEntry(withoutRecord: first, under: path))
        let claims = names.contenders[index...].map(\.claim)
        let permits = try await QueueReader(client, path).permits(names.contenders)
        let holderCount = QueueSnapshot.holderCount(of: claims, permits: permits)
        var lock = LockSummary(path: path, holder: holder, waiting: claims.count - holderCount)
        lock.holderCount = holderCount
        // If the first contender has left since the listing, `parent` does not describe the new holder's grant.
        let since = index == 0 ? await QueueReader(client, path).holdingSince(holder, among: children, parent) : nil
        let usage = PermitUsage(of: claims.prefix(holderCount), limit: permits)
        return Finding(znode: znode, lock: lock, holdingSince: since, permitUsage: usage, beneath: beneath)
    }
}
