public import ZooKeeper

/// The leader of an election, as an observer sees it.
public struct Leader: Hashable, Sendable {
    /// The leader's znode.
    public var node: NodePath
    /// The token that the leader leads with. It is larger than that of every earlier leader.
    public var fencingToken: FencingToken
    /// The session that keeps the leader in office.
    public var session: Int64
    /// The leader's record, if it has one. Candidates of this library do.
    public var owner: Owner?

    /// The label that the leader has for people: ``LeaderElection/Options/label``.
    public var label: String? { owner?.label }
    /// The data that the leader has for others: ``LeaderElection/Options/data``.
    public var data: [UInt8] { owner?.payload ?? [] }

    init(_ entry: QueueEntry) {
        node = entry.node
        fencingToken = entry.fencingToken
        session = entry.session
        owner = entry.owner
        // A leader that has been asked to step down is still the same leader.
        owner?.revocation = nil
    }
}

extension Leader: CustomStringConvertible {
    public var description: String { "\(owner?.description ?? String(node.name)), token \(fencingToken)" }
}

/// A sequence of the leaders of an election: the current one, then each new one; `nil` while nobody leads.
///
/// Only the leader's znode is watched, so candidates that come and go do not wake the reader of the sequence, unless
/// the reader has no right to read that znode. If leaders change faster than they are read, some are skipped. The
/// sequence goes on through lost connections and into new sessions.
public struct Leaders: AsyncSequence, Sendable {
    /// The leader at one moment; `nil` if nobody leads.
    public typealias Element = Leader?

    fileprivate let client: ZooKeeperClient
    fileprivate let path: NodePath

    /// Returns an iterator that begins with the current leader.
    public func makeAsyncIterator() -> Iterator {
        Iterator(client: client, path: path)
    }

    /// Waits for one leader after the other.
    public struct Iterator: AsyncIteratorProtocol {
        fileprivate struct State {
            let client: ZooKeeperClient
            let path: NodePath
            var last: Leader??
        }

        private var state: State
        private var cursor = ChangeCursor()

        fileprivate init(client: ZooKeeperClient, path: NodePath) {
            state = State(client: client, path: path)
        }

        /// Waits for a leader that differs from the last one, and returns it.
        ///
        /// - Returns: The leader; `nil` if nobody leads. The outer optional is `nil` if the calling task is cancelled.
        /// - Throws: A `ZooKeeperError` that cannot be retried: `closed`, `notAuthorized`, `tooManyWatches`.
        public mutating func next() async throws(ZooKeeperError) -> Leader?? {
            try await next(isolation: nil)
        }

        /// The same as ``next()``, without leaving the caller's actor.
        public mutating func next(
            isolation actor: isolated (any Actor)?
        ) async throws(ZooKeeperError) -> Leader?? {
            try await cursor.next(&state) { state async throws(ZooKeeperError) in
                let (leader, watch) = try await state.read()
                guard state.last == nil || state.last != .some(leader) else { return (nil, watch) }
                state.last = .some(leader)
                return (.some(leader), watch)
            }
        }
    }
}

extension Leaders.Iterator.State {
    /// Reads who leads, and watches for the change that has to come before another candidate can lead.
    fileprivate func read() async throws(ZooKeeperError) -> (Leader?, Watch) {
        while true {
            do throws(ZooKeeperError) {
                if let head = QueueNames(try await client.children(path)).contenders.first {
                    return try await read(head)
                }
                let (names, watch) = try await client.childrenAndWatch(path)
                // A candidate has come in between: watch its znode.
                guard QueueNames(names).contenders.isEmpty else { continue }
                return (nil, watch)
            } catch {
                // The path or the leader is gone. The next read tells which.
                guard error.code == .noNode else { throw error }
            }
            let (stat, watch) = try await client.existsAndWatch(path)
            if stat == nil { return (nil, watch) }
        }
    }

    private func read(_ head: ContenderName) async throws(ZooKeeperError) -> (Leader, Watch) {
        let node = path.appending(unchecked: head.string)
        do throws(ZooKeeperError) {
            let (data, stat, watch) = try await client.getAndWatch(node)
            return (Leader(QueueEntry(head, at: node, stat, data: data)), watch)
        } catch {
            guard error.code == .notAuthorized else { throw error }
        }
        // Everybody may know that there is a leader, even if its record is secret. But the servers do not report the
        // removal of a znode to clients that may not read it. So the list is watched instead, which also reports
        // candidates that come and go.
        let (names, watch) = try await client.childrenAndWatch(path)
        guard QueueNames(names).contenders.first == head,
            let entry = try await QueueReader.unreadable(head, at: node, client)
        else { throw ZooKeeperError(.noNode, operation: "exists", path: node) }
        return (Leader(entry), watch)
    }
}

extension LeaderElection {
    /// The current leader, and the new one after each change, for candidates and everybody else. The first element
    /// comes at once; it is `nil` if nobody leads.
    ///
    /// The leader is the candidate at the head of the queue. It leads, or is about to learn that it does.
    public var leaders: Leaders { Leaders(client: client, path: path) }

    /// Returns the current leader; `nil` if nobody leads.
    ///
    /// - Throws: `ZooKeeperError`: `notAuthorized` if the path may not be listed, or what any request may throw.
    public func leader() async throws(ZooKeeperError) -> Leader? {
        do throws(ZooKeeperError) {
            for name in QueueNames(try await client.children(path)).contenders {
                if let entry = try await QueueReader.entry(name, at: path, client) { return Leader(entry) }
            }
            return nil
        } catch {
            guard error.code == .noNode else { throw error }
            return nil
        }
    }
}
