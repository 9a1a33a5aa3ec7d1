import Locking

extension Session {
    /// The ephemeral znodes of this session that this client may not delete, by their parents. They stay until the
    /// session ends, unless somebody else deletes them.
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
