import Locking

extension Session {
    /// The names of this session's ephemeral znodes that the client lacks permission to delete, keyed by parent path.
    /// They remain until the session ends or another client deletes them.
    package var remains: [NodePath: Set<String>] {
        core.withLock { core in if case .ended = core.link { [:] } else { core.remains } }
    }

    package func leaveBehind(_ name: String, at path: NodePath) {
        core.withLock { _ = $0.remains[path, default: []].insert(name) }
    }

    package func hasRemoved(_ name: String, at path: NodePath) {
        core.withLock { core in
            core.remains[path]?.remove(name)
            if core.remains[path]?.isEmpty == true { core.remains[path] = nil }
        }
    }
}
