import ZooKeeper

/// Reads the queues that ``WaitForGraph`` needs, and confirms its result with a second read.
struct DeadlockSearch {
    private static let maximumConcurrentListings = 64
    /// The maximum number of znodes that the check of a single wait reads before the confirmation.
    private static let maximumZnodesForOneWait = 1000

    private let client: ZooKeeperClient
    /// The number of znodes that may still be read, or `nil` if there is no limit.
    private var budget: Int?
    /// The queues with at least two contenders. No contender waits in any other queue.
    private var queues: [QueueSnapshot] = []
    private var report = DeadlockReport()

    private init(_ client: ZooKeeperClient, limit: Int?) {
        self.client = client
        budget = limit
    }

    /// Searches the subtree at `root`, and confirms any deadlocks by reading the queues again.
    ///
    /// - Parameter limit: The most znodes to read in the search itself.
    static func report(
        under root: NodePath, limit: Int?, _ client: ZooKeeperClient
    ) async throws(ZooKeeperError) -> DeadlockReport {
        var search = DeadlockSearch(client, limit: limit)
        var level = [root]
        while !level.isEmpty { level = try await search.read(level, requiring: root) }
        // A waiter's data lists the locks that its task holds, so an unreadable waiter can hide a cycle.
        for queue in search.queues {
            if try await search.hasUnreadableWaiter(queue) { search.report.unreadable.append(queue.path) }
        }
        search.report.unreadable.sort { $0.string < $1.string }
        search.report.deadlocks = try await search.confirmedDeadlocks()
        return search.report
    }

    /// Searches for the deadlocks of a task that holds `nodes` and waits for the locks at `awaited`.
    ///
    /// A contender's data lists what a waiter holds, and not what a holder waits for. The search therefore follows a
    /// cycle backwards: from the task's locks to their waiters, and then to the locks that those waiters hold.
    static func deadlocks(
        following nodes: [NodePath], awaited: [NodePath], _ client: ZooKeeperClient
    ) async throws(ZooKeeperError) -> [Deadlock] {
        var search = DeadlockSearch(client, limit: maximumZnodesForOneWait)
        var seen: Set<NodePath> = []
        var paths = nodes.compactMap(\.parent)
        while true {
            let level = paths.filter { seen.insert($0).inserted }
            guard !level.isEmpty else { return try await search.confirmedDeadlocks() }
            let known = search.queues.count
            _ = try await search.read(level)
            let held = search.queues[known...].flatMap(\.entries).flatMap { $0.owner?.holding ?? [] }
            // The search keeps only the queues that have more than one contender.
            let mayHaveWaiters = !search.queues.isEmpty
            // In the usual case, no contender waits for the task's locks, and the search ends here. Otherwise it also
            // needs the awaited queues, whose holders close a cycle.
            paths = mayHaveWaiters ? held.compactMap(\.parent) + awaited : []
        }
    }

    private func confirmedDeadlocks() async throws(ZooKeeperError) -> [Deadlock] {
        guard !WaitForGraph.deadlocks(in: queues).isEmpty else { return [] }
        var second = DeadlockSearch(client, limit: nil)
        _ = try await second.read(queues.map(\.path))
        return WaitForGraph.deadlocks(in: queues, confirmedBy: second.queues)
    }

    /// Reads the queues at `paths`, and returns their children that are not contenders.
    ///
    /// - Parameter required: A path for which a missing permission is an error.
    private mutating func read(
        _ paths: [NodePath], requiring required: NodePath? = nil
    ) async throws(ZooKeeperError) -> [NodePath] {
        var beneath: [NodePath] = []
        var remaining = paths[...]
        while !remaining.isEmpty {
            let batch = remaining.prefix(min(Self.maximumConcurrentListings, budget ?? .max))
            // An exhausted budget leaves the batch empty. Asking for one znode then records that the limit was reached.
            let isWithinBudget = spend(max(1, batch.count))
            guard isWithinBudget else { return [] }
            remaining = remaining.dropFirst(batch.count)
            let listings = await batch.concurrentMap { [budget, client] path in
                await Result { () async throws(ZooKeeperError) in try await Self.list(path, limit: budget, client) }
            }
            for (path, listing) in zip(batch, listings) {
                do throws(ZooKeeperError) {
                    beneath += try await read(listing.get(), at: path)
                } catch {
                    if error.code == .noNode { continue }
                    guard error.code == .notAuthorized, path != required else { throw error }
                    report.unreadable.append(path)
                }
            }
        }
        return beneath
    }

    /// Reads the listed queue if a contender can be waiting in it, and returns the children that are not contenders.
    private mutating func read(_ children: [String]?, at path: NodePath) async throws(ZooKeeperError) -> [NodePath] {
        guard let children else {
            // The path was not listed, because it has more children than the budget allows.
            report.reachedLimit = true
            return []
        }
        let names = QueueNames(children)
        let canHaveWaiter = names.contenders.count > 1
        if canHaveWaiter {
            let isWithinBudget = spend(names.contenders.count)
            if isWithinBudget {
                var reader = QueueReader(client, path)
                queues.append(try await reader.read(children))
            }
        }
        // Skip ZooKeeper's own system znodes.
        return names.others.filter { path != .root || $0 != "zookeeper" }
            .map { path.appending(unchecked: $0) }
    }

    /// Returns whether `count` more znodes may be read, and if so, deducts them from the budget.
    private mutating func spend(_ count: Int) -> Bool {
        guard let available = budget else { return true }
        if count <= available { budget = available - count } else { report.reachedLimit = true }
        return count <= available
    }

    private func hasUnreadableWaiter(_ queue: QueueSnapshot) async throws(ZooKeeperError) -> Bool {
        // An entry does not show whether its data was empty or unreadable, so read such znodes again.
        for entry in queue.waiting where entry.owner == nil && entry.identifier == nil {
            do throws(ZooKeeperError) {
                _ = try await client.getIfExists(entry.node)
            } catch {
                guard error.code == .notAuthorized else { throw error }
                return true
            }
        }
        return false
    }

    /// Lists a path, or returns `nil` if it has children for more than `limit` contenders.
    private static func list(_ path: NodePath, limit: Int?, _ client: ZooKeeperClient) async throws(ZooKeeperError)
        -> [String]?
    {
        // Half of a queue's children are witnesses.
        if let limit, let stat = try await client.exists(path), stat.numChildren / 2 > limit { return nil }
        return try await client.children(path).filter { ChildName($0).mayHaveContents }
    }
}
