import ZooKeeper

/// What one session knows about the key paths of keyed locks. It is a pure value, with no clock or I/O.
///
/// A key's path exists only while the key is in use. The table predicts whether a path exists, which selects the
/// cheapest way to enter its queue, and decides when to delete it. A wrong prediction costs time but is never unsafe.
struct KeyTable: Sendable {
    /// How to delete a key's path after the session's last contender has left.
    enum Cleanup: Hashable, Sendable {
        /// The session created the path and saw no other contender, so the deletion will probably succeed.
        case delete
        /// Read the path first. It may have other contenders, or it may hold an application's data.
        case inspect
    }

    private struct Key: Sendable {
        var contenders = 0
        var pendingCleanups = 0
        var cleanup = Cleanup.inspect
    }

    static let maximumContendedKeys = 1024

    private var keys: [NodePath: Key] = [:]
    /// Keys that another session was found to use. Their writes stay out of shared transactions, which they would fail.
    private var contended: Set<NodePath> = []

    /// The number of paths that the table remembers.
    var count: Int { keys.count + contended.count }

    func isInUse(_ path: NodePath) -> Bool { keys[path] != nil }

    /// Returns whether a new contender should create the path in the transaction that creates its znode.
    func expectsMissingPath(_ path: NodePath) -> Bool {
        keys[path] == nil && (contended.isEmpty || !contended.contains(path))
    }

    mutating func join(_ path: NodePath) {
        keys[path, default: Key()].contenders += 1
    }

    mutating func recordPathCreated(_ path: NodePath) {
        keys[path]?.cleanup = .delete
    }

    mutating func recordContention(_ path: NodePath) {
        if contended.count == Self.maximumContendedKeys { contended.removeAll(keepingCapacity: true) }
        contended.insert(path)
    }

    mutating func forgetContention() {
        contended.removeAll()
    }

    /// Records that a contender has left the queue. If it returns a cleanup, call ``completeCleanup(_:)`` afterwards.
    mutating func leave(_ path: NodePath, hasWaited: Bool) -> Cleanup? {
        guard let index = keys.index(forKey: path) else { return nil }
        var key = keys.values[index]
        defer { keys.values[index] = key }
        key.contenders -= 1
        if hasWaited { key.cleanup = .inspect }
        guard key.contenders == 0 else { return nil }
        key.pendingCleanups += 1
        defer { key.cleanup = .inspect }
        return key.cleanup
    }

    mutating func completeCleanup(_ path: NodePath) {
        guard let index = keys.index(forKey: path) else { return }
        keys.values[index].pendingCleanups -= 1
        if keys.values[index].contenders == 0, keys.values[index].pendingCleanups == 0 { keys.remove(at: index) }
    }

    /// Returns the request that deletes an inspected path, or `nil` unless it is the empty queue of a lock.
    static func deletion(of path: NodePath, after result: RequestResult) -> Request? {
        guard case .success(.data(let data, let stat)) = result, stat.numChildren == 0,
            case .ours(let lastHead, _) = ParentData(data),
            data == lastHead.map({ ParentData.recording($0.string) }) ?? ParentData.empty
        else { return nil }
        return .delete(path, version: stat.version)
    }
}
