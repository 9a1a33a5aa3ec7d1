import ZooKeeper

extension QueueEntry {
    /// Follows the ``QueueLinks`` of a contender that is first in its queue, and returns a queue in which it is not.
    ///
    /// - Parameter known: The first contenders of queues that need not be read.
    func findAwaitedLock(
        _ client: ZooKeeperClient, known: [NodePath: QueueEntry] = [:]
    ) async throws(ZooKeeperError) -> NodePath? {
        guard var next = links else { return nil }
        var seen: Set<NodePath?> = [node.parent]
        // Any client can write a record, so the links could lead to any number of queues.
        while !next.isEmpty, seen.count <= MultiLock.maximumPaths {
            let level = next.filter { seen.insert($0).inserted }.sorted { $0.string < $1.string }
            next = []
            let heads = try await level.concurrentMap { path async throws(ZooKeeperError) -> QueueEntry? in
                if let head = known[path] { return head }
                do throws(ZooKeeperError) {
                    return try await QueueReader.head(of: path, client)
                } catch {
                    guard error.code == .notAuthorized else { throw error }
                    return nil
                }
            }
            for case (let path, let first?) in zip(level, heads) {
                // All znodes of a multi-lock have one token. A larger one shows that the contender has left.
                if first.fencingToken < fencingToken { return path }
                if first.fencingToken == fencingToken { next += first.links ?? [] }
            }
        }
        return nil
    }
}

extension LockSearchResult {
    /// Sets ``QueueEntry/awaitedLock`` for all holders. This checks each multi-lock once, and reads only queues outside the result.
    mutating func findAwaitedLocks(_ client: ZooKeeperClient) async throws(ZooKeeperError) {
        let heads = Dictionary(locks.map { ($0.path, $0.holder) }) { first, _ in first }
        var awaited: [FencingToken: NodePath?] = [:]
        for (index, lock) in locks.enumerated() where lock.holder.links != nil {
            let token = lock.holder.fencingToken
            if awaited[token] == nil {
                awaited[token] = .some(try await lock.holder.findAwaitedLock(client, known: heads))
            }
            locks[index].holder.awaitedLock = awaited[token] ?? nil
        }
    }
}
