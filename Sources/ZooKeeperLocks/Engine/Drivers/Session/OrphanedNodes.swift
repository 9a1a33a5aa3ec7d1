import Locking
import ZooKeeper

/// A session's ephemeral znodes that the client lacks permission to delete. They remain until the session ends or
/// another client deletes them.
final class OrphanedNodes: Sendable {
    /// `nil` once the session has ended.
    private let state = Locked<[NodePath: Set<String>]?>([:])

    /// The names of the znodes, keyed by parent path.
    var names: [NodePath: Set<String>] { state.withLock { $0 ?? [:] } }

    func add(_ name: String, at path: NodePath) { state.withLock { _ = $0?[path, default: []].insert(name) } }

    func remove(_ name: String, at path: NodePath) {
        state.withLock { names in
            names?[path]?.remove(name)
            if names?[path]?.isEmpty == true { names?[path] = nil }
        }
    }

    func sessionEnded() { state.withLock { $0 = nil } }
}
