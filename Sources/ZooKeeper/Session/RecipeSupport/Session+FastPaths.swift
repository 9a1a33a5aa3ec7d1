import Locking

/// Tracks the queues that only this session has used recently; see ``UncontendedFastPath``.
extension Session {
    struct FastPaths {
        struct Entry {
            var fastPath = UncontendedFastPath()
            var watch: WatchID?
            var lastDeleteTime: Uptime?
        }

        fileprivate var entries: [NodePath: Entry] = [:]
        fileprivate var watched = 0

        /// The maximum number of watched parent znodes. The server and the C client keep each watch until its znode
        /// changes.
        fileprivate static let maximumWatched = 256
        /// No further parent is watched once the session's watches, including those from earlier connections, reach
        /// this size in bytes. The rest of the budget is reserved for essential watches.
        static let watchBudget = WatchTable.byteBudget / 4
        fileprivate static let maximumCount = 1024
        /// How long the fast path remains available after the session leaves a queue. After this time, the fast path
        /// saves the servers almost nothing, and other clients may have joined the queue.
        fileprivate static let maximumIdleTime = Duration.milliseconds(200)

        /// Records that the connection was lost, and returns the watches to unsubscribe from.
        mutating func disconnected() -> [WatchID] {
            let watches = entries.values.compactMap(\.watch)
            for path in entries.keys {
                entries[path]?.fastPath.disconnected()
                entries[path]?.watch = nil
            }
            watched = 0
            return watches
        }

        /// Returns the index of the queue's entry if the next contender in that queue is unlikely to need a listing.
        fileprivate func indexIfLikelyEmpty(_ path: NodePath) -> Dictionary<NodePath, Entry>.Index? {
            guard let index = entries.index(forKey: path), entries.values[index].fastPath.isLikelyEmpty,
                let lastLeft = entries.values[index].lastDeleteTime, .now - lastLeft < Self.maximumIdleTime
            else { return nil }
            return index
        }

        fileprivate mutating func change<Value>(_ path: NodePath, _ body: (inout Entry) -> Value) -> Value {
            if entries.count >= Self.maximumCount, entries[path] == nil {
                entries = entries.filter { $0.value.fastPath.isWatched }
            }
            return body(&entries[path, default: Entry()])
        }
    }

    /// Returns whether to create a contender's znode without the usual listing, because it will probably be first in
    /// the queue.
    package func expectsEmptyQueue(at path: NodePath) -> Bool {
        core.withLock { core in
            guard let index = core.fastPaths.indexIfLikelyEmpty(path) else { return false }
            return core.fastPaths.entries.values[index].fastPath.useIfAvailable()
        }
    }

    /// Returns whether to skip the listings for several queues that are joined together. The result is `true` only if
    /// every queue is likely to be empty.
    package func expectsEmptyQueue(atAll paths: [NodePath]) -> Bool {
        core.withLock { core in
            let indices = paths.compactMap { core.fastPaths.indexIfLikelyEmpty($0) }
            guard indices.count == paths.count else { return false }
            for index in indices { _ = core.fastPaths.entries.values[index].fastPath.useIfAvailable() }
            return true
        }
    }

    /// Records that this session has created a child of `path` with sequence number `number`, and possibly further
    /// children up to `last`. Call this before processing any later response.
    ///
    /// - Returns: `true` if the child is known to be first in the queue, or `false` if its position is unknown.
    package func recordCreate(sequence number: Int32, through last: Int32, in path: NodePath) -> Bool {
        core.withLock { $0.fastPaths.change(path) { $0.fastPath.recordCreate(sequence: number, through: last) } }
    }

    /// Records that the child is about to be deleted and that it was first in the queue.
    package func recordDeleteSent(sequence last: Int32, in path: NodePath) {
        core.withLock { core in
            core.fastPaths.change(path) { entry in
                entry.fastPath.recordDeleteSent(sequence: last)
                entry.lastDeleteTime = .now
            }
        }
    }

    /// Records that the child has been deleted and that it existed until that deletion.
    package func recordDelete(sequence last: Int32, in path: NodePath, deadline: ContinuousClock.Instant) {
        let attempt = core.withLock { core -> Int? in
            let hasRoom =
                core.fastPaths.watched < FastPaths.maximumWatched && core.watches.bytes < FastPaths.watchBudget
            return core.fastPaths.change(path) { entry in
                entry.fastPath.recordDelete(sequence: last)
                return hasRoom ? entry.fastPath.requestWatchIfNeeded() : nil
            }
        }
        if let attempt { watchParent(path, attempt, deadline) }
    }

    private func watchParent(_ path: NodePath, _ attempt: Int, _ deadline: ContinuousClock.Instant) {
        let watch = try? reserveWatch(on: path, by: .get) { [reference] _ in
            reference.session?.stopWatching(path, attempt)
        }
        core.withLock { core in
            core.fastPaths.watched += 1
            core.fastPaths.entries[path]?.watch = watch
        }
        guard let watch else { return stopWatching(path, attempt) }
        submit(.get(path, watch: watch), deadline: deadline) { [self] result in
            if case .success = result {
                core.withLock { $0.fastPaths.entries[path]?.fastPath.recordWatchSet(attempt) }
            } else {
                unsubscribe(from: watch)
                stopWatching(path, attempt)
            }
        }
    }

    private func stopWatching(_ path: NodePath, _ attempt: Int) {
        core.withLock { core in
            core.fastPaths.entries[path]?.fastPath.recordWatchEnded(attempt)
            core.fastPaths.watched = core.fastPaths.entries.values.count { $0.fastPath.isWatched }
        }
    }
}
