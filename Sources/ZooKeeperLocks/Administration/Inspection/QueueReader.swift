import ZooKeeper

/// Reads the records of contenders, each once. So a queue that has moved on by one contender costs one listing.
struct QueueReader: Sendable {
    let client: ZooKeeperClient
    let path: NodePath
    private var known: [ContenderName: QueueEntry] = [:]

    /// The number of contenders that are read at the same time.
    private static let width = 64

    init(_ client: ZooKeeperClient, _ path: NodePath) {
        self.client = client
        self.path = path
    }

    /// - Parameter names: The children of the lock's path.
    mutating func read(_ names: [String]) async throws(ZooKeeperError) -> QueueSnapshot {
        let names = QueueNames(names)
        let current = Set(names.contenders)
        known = known.filter { current.contains($0.key) }
        for (name, entry) in try await entries(of: names.contenders.filter { known[$0] == nil }) { known[name] = entry }
        // A contender that has left between the listing and the reading is not shown.
        return QueueSnapshot(
            path: path, entries: names.contenders.compactMap { known[$0] }, others: names.others,
            permits: try await permits(names.contenders))
    }

    /// Returns the number of permits if the names of the contenders are those of a semaphore.
    func permits(_ names: [ContenderName]) async throws(ZooKeeperError) -> Int? {
        guard names.contains(where: { if case .permits = $0.claim { true } else { false } }) else { return nil }
        do throws(ZooKeeperError) {
            return ParentData(try await client.get(path).data).permits
        } catch {
            guard error.code == .noNode || error.code == .notAuthorized else { throw error }
            return nil
        }
    }

    private func entries(of names: [ContenderName]) async throws(ZooKeeperError) -> [(ContenderName, QueueEntry)] {
        var entries: [(ContenderName, QueueEntry)] = []
        var rest = names[...]
        while !rest.isEmpty {
            for reading in await Self.read(rest.prefix(Self.width), at: path, client) {
                if let entry = try reading.result.get() { entries.append((reading.name, entry)) }
            }
            rest = rest.dropFirst(Self.width)
        }
        return entries
    }

    // A struct: a task group of tuples with such a result returns nothing, or garbage, in a release build (Swift
    // 6.3.1).
    private struct Reading: Sendable {
        var name: ContenderName
        var result: Result<QueueEntry?, ZooKeeperError>
    }

    private static func read(
        _ names: ArraySlice<ContenderName>, at path: NodePath, _ client: ZooKeeperClient
    ) async -> [Reading] {
        await withTaskGroup(of: Reading.self) { group in
            for name in names {
                group.addTask { await Reading(name: name, result: result(name, at: path, client)) }
            }
            return await group.reduce(into: []) { $0.append($1) }
        }
    }

    private static func result(
        _ name: ContenderName, at path: NodePath, _ client: ZooKeeperClient
    ) async -> Result<QueueEntry?, ZooKeeperError> {
        do throws(ZooKeeperError) {
            return .success(try await entry(name, at: path, client))
        } catch {
            return .failure(error)
        }
    }

    /// - Returns: `nil` if the contender is gone.
    static func entry(
        _ name: ContenderName, at path: NodePath, _ client: ZooKeeperClient
    ) async throws(ZooKeeperError) -> QueueEntry? {
        let node = path.appending(unchecked: name.string)
        do throws(ZooKeeperError) {
            let (data, stat) = try await client.get(node)
            return QueueEntry(name, at: node, stat, data: data)
        } catch {
            guard error.code == .notAuthorized else {
                if error.code == .noNode { return nil }
                throw error
            }
            return try await unreadable(name, at: node, client)
        }
    }

    /// Returns the entry of a contender whose znode this client may not read. Its place in the queue is known all the
    /// same; servers from 3.8.4 and 3.9.2 on tell no more than that.
    ///
    /// - Returns: `nil` if the contender is gone.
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
