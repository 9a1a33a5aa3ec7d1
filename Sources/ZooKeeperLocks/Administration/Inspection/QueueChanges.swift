public import ZooKeeper

/// The queue of a lock as a sequence of snapshots: the current one, then one after each contender that comes or goes.
///
/// The list is read together with a one-shot watch for the next change, so no change goes unseen and nothing is polled.
/// Changes that come faster than they are read show as one. The sequence goes on through lost connections, into new
/// sessions, and through the removal of the lock's path, which shows as an empty queue.
///
/// Every change of the queue wakes the reader of this sequence, so use it to observe a lock. Contenders do not need it.
public struct QueueChanges: AsyncSequence, Sendable {
    /// The queue at one moment.
    public typealias Element = QueueSnapshot

    fileprivate let client: ZooKeeperClient
    fileprivate let path: NodePath

    /// Returns an iterator that begins with the current queue.
    public func makeAsyncIterator() -> Iterator {
        Iterator(reader: QueueReader(client, path))
    }

    /// The iterator of ``QueueChanges``.
    public struct Iterator: AsyncIteratorProtocol {
        private struct State {
            var reader: QueueReader
            var last: QueueSnapshot?
        }

        private var state: State
        private var cursor = ChangeCursor()

        fileprivate init(reader: QueueReader) {
            state = State(reader: reader)
        }

        /// Waits for a snapshot that differs from the last one, and returns it.
        ///
        /// - Returns: The snapshot; `nil` if the calling task is cancelled.
        /// - Throws: A `ZooKeeperError` that cannot be retried: `closed`, `notAuthorized`, `tooManyWatches`.
        public mutating func next() async throws(ZooKeeperError) -> QueueSnapshot? {
            try await next(isolation: nil)
        }

        /// Does the same as ``next()``, on the given actor.
        public mutating func next(
            isolation actor: isolated (any Actor)?
        ) async throws(ZooKeeperError) -> QueueSnapshot? {
            try await cursor.next(&state) { state async throws(ZooKeeperError) in
                let (snapshot, watch) = try await Self.read(&state.reader)
                // A child has come and gone again, or there is a new session.
                guard snapshot != state.last else { return (nil, watch) }
                state.last = snapshot
                return (snapshot, watch)
            }
        }

        private static func read(
            _ reader: inout QueueReader
        ) async throws(ZooKeeperError) -> (QueueSnapshot, Watch) {
            while true {
                do throws(ZooKeeperError) {
                    let (names, watch) = try await reader.client.childrenAndWatch(reader.path)
                    return (try await reader.read(names), watch)
                } catch {
                    guard error.code == .noNode else { throw error }
                }
                // The path may have been created in the meantime.
                let (stat, watch) = try await reader.client.existsAndWatch(reader.path)
                if stat == nil { return (try await reader.read([]), watch) }
            }
        }
    }
}

extension ZooKeeperClient {
    /// Returns the current queue of the lock at `path`. It has no contenders if nobody holds the lock, or if the path
    /// does not exist.
    ///
    /// - Throws: `ZooKeeperError`: `notAuthorized` if the path may not be listed, or what any request may throw.
    public func queue(of path: NodePath) async throws(ZooKeeperError) -> QueueSnapshot {
        var reader = QueueReader(self, path)
        do throws(ZooKeeperError) {
            let (names, parent) = try await childrenAndStat(path)
            var snapshot = try await reader.read(names)
            snapshot.holdingSince = await reader.holdingSince(snapshot, parent)
            return snapshot
        } catch {
            guard error.code == .noNode else { throw error }
            return QueueSnapshot(path: path)
        }
    }

    /// Returns the queue of the lock at `path` as a sequence: the current one, then one after each contender that comes
    /// or goes.
    public func queueChanges(of path: NodePath) -> QueueChanges {
        QueueChanges(client: self, path: path)
    }
}
