import Locking

/// Tracks the queues that only this session has used recently; see ``UncontendedFastPath``.
extension Session {
    struct Vacancies {
        struct Entry {
            var vacancy = Vacancy()
            var watch: WatchID?
            var lastLeft: Uptime?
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
        /// How long the fast path remains available after the session leaves a queue. For a contender that returns
        /// later, it would save the servers almost nothing, and other clients have had time to join the queue.
        fileprivate static let maximumIdleTime = Duration.milliseconds(200)

        /// Records that the connection was lost, and returns the watches to unsubscribe from.
        mutating func disconnected() -> [WatchID] {
            let watches = entries.values.compactMap(\.watch)
            for path in entries.keys {
                entries[path]?.vacancy.disconnected()
                entries[path]?.watch = nil
            }
            watched = 0
            return watches
        }

        /// Returns the index of the queue's entry if the next contender in that queue is unlikely to need a listing.
        fileprivate func indexIfLikelyEmpty(_ path: NodePath) -> Dictionary<NodePath, Entry>.Index? {
            guard let index = entries.index(forKey: path), entries.values[index].vacancy.isPromising,
                let lastLeft = entries.values[index].lastLeft, .now - lastLeft < Self.maximumIdleTime
            else { return nil }
            return index
        }

        fileprivate mutating func change<Value>(_ path: NodePath, _ body: (inout Entry) -> Value) -> Value {
            if entries.count >= Self.maximumCount, entries[path] == nil {
                entries = entries.filter { $0.value.vacancy.isWatched }
            }
            return body(&entries[path, default: Entry()])
        }
    }

    /// Returns whether to create a contender's znode without the usual listing, because it will probably be first in
    /// the queue.
    package func countsOnVacancy(at path: NodePath) -> Bool {
        core.withLock { core in
            guard let index = core.vacancies.indexIfLikelyEmpty(path) else { return false }
            return core.vacancies.entries.values[index].vacancy.countOnIt()
        }
    }

    /// Returns whether to skip the listings for several queues that are joined together. The result is `true` only if
    /// every queue is likely to be empty.
    package func countsOnVacancy(atAll paths: [NodePath]) -> Bool {
        core.withLock { core in
            let indices = paths.compactMap { core.vacancies.indexIfLikelyEmpty($0) }
            guard indices.count == paths.count else { return false }
            for index in indices { _ = core.vacancies.entries.values[index].vacancy.countOnIt() }
            return true
        }
    }

    /// Records that this session has created a child of `path` with sequence number `number`, and possibly further
    /// children up to `last`. Call this before processing any later response.
    ///
    /// - Returns: `true` if the child is known to be first in the queue, or `false` if its position is unknown.
    package func hasMade(_ number: Int32, last: Int32, at path: NodePath) -> Bool {
        core.withLock { $0.vacancies.change(path) { $0.vacancy.made(number, last: last) } }
    }

    /// Records that the child is about to be deleted and that it was first in the queue.
    package func isLeaving(_ last: Int32, at path: NodePath) {
        core.withLock { core in
            core.vacancies.change(path) { entry in
                entry.vacancy.leaving(last)
                entry.lastLeft = .now
            }
        }
    }

    /// Records that the child has been deleted and that it existed until that deletion.
    package func hasLeft(_ last: Int32, at path: NodePath, deadline: ContinuousClock.Instant) {
        let attempt = core.withLock { core -> Int? in
            let hasRoom =
                core.vacancies.watched < Vacancies.maximumWatched && core.watches.bytes < Vacancies.watchBudget
            return core.vacancies.change(path) { entry in
                entry.vacancy.left(last)
                return hasRoom ? entry.vacancy.wantsWatch() : nil
            }
        }
        if let attempt { watchParent(path, attempt, deadline) }
    }

    private func watchParent(_ path: NodePath, _ attempt: Int, _ deadline: ContinuousClock.Instant) {
        let watch = try? reserveWatch(on: path, by: .get) { [weak self] _ in self?.stopWatching(path, attempt) }
        core.withLock { core in
            core.vacancies.watched += 1
            core.vacancies.entries[path]?.watch = watch
        }
        guard let watch else { return stopWatching(path, attempt) }
        submit(.get(path, watch: watch), deadline: deadline) { [weak self] result in
            guard let self else { return }
            if case .success = result {
                core.withLock { $0.vacancies.entries[path]?.vacancy.watchIsSet(attempt) }
            } else {
                forgetWatch(watch)
                stopWatching(path, attempt)
            }
        }
    }

    private func stopWatching(_ path: NodePath, _ attempt: Int) {
        core.withLock { core in
            core.vacancies.entries[path]?.vacancy.watchIsOver(attempt)
            core.vacancies.watched = core.vacancies.entries.values.count { $0.vacancy.isWatched }
        }
    }
}
