import ZooKeeper
import _ZooKeeperMutex

/// Tracks the queues that only this session has used recently; see ``UncontendedFastPath``.
final class FastPaths: Sendable {
    private struct State {
        struct Entry {
            var fastPath = UncontendedFastPath()
            var watch: WatchID?
            var lastDeleteTime: Uptime?
        }

        var entries: [NodePath: Entry] = [:]
        var watched = 0

        /// The maximum number of watched parent znodes. The server and the C client keep each watch until its znode
        /// changes.
        static let maximumWatched = 256
        /// No further parent is watched once the session's watches, including those from earlier connections, reach
        /// this size in bytes. The rest of the budget is reserved for essential watches.
        static let watchBudget = Session.watchBudget / 4
        static let maximumCount = 1024
        /// How long the fast path remains available after the session leaves a queue. After this time, the fast path
        /// saves the servers almost nothing, and other clients may have joined the queue.
        static let maximumIdleTime = Duration.milliseconds(200)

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
        func indexIfLikelyEmpty(_ path: NodePath) -> Dictionary<NodePath, Entry>.Index? {
            guard let index = entries.index(forKey: path), entries.values[index].fastPath.isLikelyEmpty,
                let lastLeft = entries.values[index].lastDeleteTime, .now - lastLeft < Self.maximumIdleTime
            else { return nil }
            return index
        }

        mutating func change<Value>(_ path: NodePath, _ body: (inout Entry) -> Value) -> Value {
            if entries.count >= Self.maximumCount, entries[path] == nil {
                entries = entries.filter { $0.value.fastPath.isWatched }
            }
            return body(&entries[path, default: Entry()])
        }
    }

    private let state = Locked(State())

    /// Must be called before any response of the next connection is processed.
    func disconnected(in session: Session) {
        for watch in state.withLock({ $0.disconnected() }) { session.unsubscribe(from: watch) }
    }

    /// Returns whether to create a contender's znode without the usual listing, because it will probably be first in
    /// the queue.
    func expectsEmptyQueue(at path: NodePath) -> Bool {
        state.withLock { state in
            guard let index = state.indexIfLikelyEmpty(path) else { return false }
            return state.entries.values[index].fastPath.useIfAvailable()
        }
    }

    /// Returns whether to skip the listings for several queues that are joined together. The result is `true` only if
    /// every queue is likely to be empty.
    func expectsEmptyQueue(atAll paths: [NodePath]) -> Bool {
        state.withLock { state in
            let indices = paths.compactMap { state.indexIfLikelyEmpty($0) }
            guard indices.count == paths.count else { return false }
            for index in indices { _ = state.entries.values[index].fastPath.useIfAvailable() }
            return true
        }
    }

    /// Records that an entry of this session has used up the sequence numbers of `path` from `number` to `last`, which
    /// is that of its contender. Call this before processing any later response.
    ///
    /// - Returns: `true` if the child is known to be first in the queue, or `false` if its position is unknown.
    func recordCreate(sequence number: Int32, through last: Int32, in path: NodePath) -> Bool {
        state.withLock { $0.change(path) { $0.fastPath.recordCreate(sequence: number, through: last) } }
    }

    /// Records that the child is about to be deleted and that it was first in the queue.
    func recordDeleteSent(sequence last: Int32, in path: NodePath) {
        state.withLock { state in
            state.change(path) { entry in
                entry.fastPath.recordDeleteSent(sequence: last)
                entry.lastDeleteTime = .now
            }
        }
    }

    /// Records that the child has been deleted and that it existed until that deletion. Starts to watch the parent if
    /// the fast path requests that, and the limits on watches allow it.
    func recordDelete(sequence last: Int32, in path: NodePath, of session: Session, deadline: RequestDeadline) {
        let watchAttempt = state.withLock { state -> Int? in
            let isBelowLimit = state.watched < State.maximumWatched
            return state.change(path) { entry in
                entry.fastPath.recordDelete(sequence: last)
                let hasRoom = isBelowLimit && !entry.fastPath.isWatched && session.watchBytes < State.watchBudget
                return hasRoom ? entry.fastPath.requestWatchIfNeeded() : nil
            }
        }
        if let watchAttempt { watchParent(path, watchAttempt, session, deadline) }
    }

    /// Sets the watch that shows that the parent has not been recreated.
    ///
    /// - Parameter attempt: The number by which the fast path tells this watch from earlier ones.
    private func watchParent(_ path: NodePath, _ attempt: Int, _ session: Session, _ deadline: RequestDeadline) {
        let watch = try? session.reserveWatch(on: path, by: .get) { [self] _ in stopWatching(path, attempt) }
        state.withLock { state in
            state.watched += 1
            state.entries[path]?.watch = watch
        }
        // Stopping counts the watches again, which undoes the increment.
        guard let watch else { return stopWatching(path, attempt) }
        session.submit(.get(path, watch: watch), deadline: deadline) { [self] result in
            if case .success = result {
                state.withLock { $0.entries[path]?.fastPath.recordWatchSet(attempt) }
            } else {
                session.unsubscribe(from: watch)
                stopWatching(path, attempt)
            }
        }
    }

    private func stopWatching(_ path: NodePath, _ attempt: Int) {
        state.withLock { state in
            state.entries[path]?.fastPath.recordWatchEnded(attempt)
            state.watched = state.entries.values.count { $0.fastPath.isWatched }
        }
    }
}
