import Locking

extension Session {
    /// The names of this session's ephemeral znodes that the client lacks permission to delete, keyed by parent path.
    /// They remain until the session ends or another client deletes them.
    package var orphanedNodes: [NodePath: Set<String>] {
        core.withLock { core in if case .ended = core.connectionStatus { [:] } else { core.orphanedNodes } }
    }

    package func addOrphanedNode(_ name: String, at path: NodePath) {
        core.withLock { _ = $0.orphanedNodes[path, default: []].insert(name) }
    }

    package func removeOrphanedNode(_ name: String, at path: NodePath) {
        core.withLock { core in
            core.orphanedNodes[path]?.remove(name)
            if core.orphanedNodes[path]?.isEmpty == true { core.orphanedNodes[path] = nil }
        }
    }
}
