import ZooKeeper

/// Reads contenders' records and caches them, so that refreshing the queue after a contender leaves costs only one
/// listing.
struct QueueReader: Sendable {
    let client: ZooKeeperClient
    let path: NodePath
    private var cache: [ContenderName: QueueEntry] = [:]

    private static let maximumConcurrentReads = 64

    /// How often to list a queue whose contenders have all left before their records could be read. It may never have been
    /// empty, so the result then consists of the last listing, without those records.
    static let maximumListings: Int = 3

    init(_ client: ZooKeeperClient, _ path: NodePath) {
        self.client = client
        self.path = path
    }

    /// Lists the queue with `list`, and reads its contenders. The snapshot is empty only if a listing was.
    mutating func read<Detail>(
        listedBy list: () async throws(ZooKeeperError) -> ([String], Detail)
    ) async throws(ZooKeeperError) -> (snapshot: QueueSnapshot, names: [String], detail: Detail) {
        var listingCount = 0
        while true {
            let (names, detail) = try await list()
            listingCount += 1
            let snapshot = try await read(names)
            guard snapshot.entries.isEmpty else { return (snapshot, names, detail) }
            let listed = QueueNames(names)
            guard listed.contenders.isEmpty || listingCount == Self.maximumListings else { continue }
            let entries = listed.contenders.map { QueueEntry(withoutRecord: $0, under: path) }
            let total = try await permits(listed.contenders)
            return (QueueSnapshot(path: path, entries: entries, others: listed.others, permits: total), names, detail)
        }
    }

    /// Returns the queue for a listing. Reads the records that are not cached, and omits those that no longer exist.
    ///
    /// - Parameter names: The children of the lock's path.
    mutating func read(_ names: [String]) async throws(ZooKeeperError) -> QueueSnapshot {
        let names = QueueNames(names)
        let current = Set(names.contenders)
        cache = cache.filter { current.contains($0.key) }
        let unread = names.contenders.filter { cache[$0] == nil }
        let entries = try await unread.concurrentMap(batchSize: Self.maximumConcurrentReads) {
            [path, client] name async throws(ZooKeeperError) in try await Self.entry(name, at: path, client)
        }
        for (name, entry) in zip(unread, entries) { cache[name] = entry }
        return QueueSnapshot(
            path: path, entries: names.contenders.compactMap { cache[$0] }, others: names.others,
            permits: try await permits(names.contenders))
    }

    /// Returns the total number of permits if the contenders' names show that the path is a semaphore.
    func permits(_ names: [ContenderName]) async throws(ZooKeeperError) -> Int? {
        guard names.contains(where: { if case .permits = $0.claim { true } else { false } }) else { return nil }
        do throws(ZooKeeperError) {
            return ParentData(try await client.get(path).data).permits
        } catch {
            guard error.isMissingOrDenied else { throw error }
            return nil
        }
    }

    /// Lists a queue, and returns its first contender, if any.
    static func head(of path: NodePath, _ client: ZooKeeperClient) async throws(ZooKeeperError) -> QueueEntry? {
        let names = QueueNames(try await client.childrenIfExists(path) ?? [])
        return try await firstRemaining(of: names.contenders, at: path, client)?.entry
    }

    /// Returns the first of the listed contenders that has not left since, and its position in that listing.
    static func firstRemaining(
        of names: some Sequence<ContenderName>, at path: NodePath, _ client: ZooKeeperClient
    ) async throws(ZooKeeperError) -> (index: Int, entry: QueueEntry)? {
        for (index, name) in names.enumerated() {
            if let entry = try await entry(name, at: path, client) { return (index, entry) }
        }
        return nil
    }

    /// - Returns: `nil` if the contender's znode has been deleted.
    static func entry(
        _ name: ContenderName, at path: NodePath, _ client: ZooKeeperClient
    ) async throws(ZooKeeperError) -> QueueEntry? {
        let node = path.appending(unchecked: name.string)
        do throws(ZooKeeperError) {
            return try await client.getIfExists(node).map { QueueEntry(name, at: node, $0.stat, data: $0.data) }
        } catch {
            guard error.code == .notAuthorized else { throw error }
            return try await unreadable(name, at: node, client)
        }
    }

    /// Returns the entry for a contender whose znode this client is not allowed to read. Its position in the queue is
    /// still known, but from ZooKeeper 3.8.4 and 3.9.2, servers hide everything else.
    ///
    /// - Returns: `nil` if the contender's znode has been deleted.
    static func unreadable(
        _ name: ContenderName, at node: NodePath, _ client: ZooKeeperClient
    ) async throws(ZooKeeperError) -> QueueEntry? {
        do throws(ZooKeeperError) {
            return try await client.exists(node).map { QueueEntry(name, at: node, $0, data: nil) }
        } catch {
            guard error.code == .notAuthorized else { throw error }
            return QueueEntry(name, at: node, Stat(), data: nil)
        }
    }
}

extension QueueEntry {
    /// Describes a contender of which only the name is known.
    init(withoutRecord name: ContenderName, under path: NodePath) {
        self.init(name, at: path.appending(unchecked: name.string), Stat(), data: nil)
        hasLeft = true
    }
}
