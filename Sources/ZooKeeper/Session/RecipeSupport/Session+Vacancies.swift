import Locking

/// The queues that this session has lately had to itself; see ``Vacancy``.
extension Session {
    struct Vacancies {
        struct Entry {
            var vacancy = Vacancy()
            var watch: WatchID?
            var lastLeft: Uptime?
        }

        fileprivate var entries: [NodePath: Entry] = [:]
        fileprivate var watched = 0

        /// The largest number of watched parents. Each is a watch that the server and the C client keep until the
        /// parent changes.
        fileprivate static let maximumWatched = 256
        /// No parent is watched while the watches of the session, including those of earlier connections, take more
        /// bytes than this. The rest of the budget is reserved for watches that are indispensable.
        static let watchBudget = WatchTable.byteBudget / 4
        fileprivate static let maximumCount = 1024
        /// How long a vacancy is remembered. A contender that returns later would save the servers next to nothing, and
        /// others have had time to enter.
        fileprivate static let memory = Duration.milliseconds(200)

        /// - Returns: the watches to forget.
        mutating func disconnected() -> [WatchID] {
            let watches = entries.values.compactMap(\.watch)
            for path in entries.keys {
                entries[path]?.vacancy.disconnected()
                entries[path]?.watch = nil
            }
            watched = 0
            return watches
        }

        /// Returns the place of the queue's entry if the next contender there will probably not need a listing.
        fileprivate func promising(_ path: NodePath) -> Dictionary<NodePath, Entry>.Index? {
            guard let index = entries.index(forKey: path), entries.values[index].vacancy.isPromising,
                let lastLeft = entries.values[index].lastLeft, .now - lastLeft < Self.memory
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

    /// Returns whether to create an entry without the usual listing, because the entry will probably be first in the
    /// queue.
    package func countsOnVacancy(at path: NodePath) -> Bool {
        core.withLock { core in
            guard let index = core.vacancies.promising(path) else { return false }
            return core.vacancies.entries.values[index].vacancy.countOnIt()
        }
    }

    /// Returns the same for several queues that are entered together: `true` only if that is probable in all of them.
    package func countsOnVacancy(atAll paths: [NodePath]) -> Bool {
        core.withLock { core in
            let indices = paths.compactMap { core.vacancies.promising($0) }
            guard indices.count == paths.count else { return false }
            for index in indices { _ = core.vacancies.entries.values[index].vacancy.countOnIt() }
            return true
        }
    }

    /// Records that this session has created a child of `path` with this number, and perhaps others after it, up to
    /// `last`. Call this before processing any later answer.
    ///
    /// - Returns: `true` if nobody is ahead of the child; `false` if that is not known.
    package func hasMade(_ number: Int32, last: Int32, at path: NodePath) -> Bool {
        core.withLock { $0.vacancies.change(path) { $0.vacancy.made(number, last: last) } }
    }

    /// Records that the child is about to be deleted, and that nobody was ahead of it.
    package func isLeaving(_ last: Int32, at path: NodePath) {
        core.withLock { core in
            core.vacancies.change(path) { entry in
                entry.vacancy.leaving(last)
                entry.lastLeft = .now
            }
        }
    }

    /// Records that the child, which existed until this point, was deleted.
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
