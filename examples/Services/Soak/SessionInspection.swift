import ZooKeeper

/// Finds the znodes that a session still owns after its worker has released everything.
///
/// This must happen while the session is open, because closing it deletes any contender or claim that was leaked.
struct SessionInspection {
    let client: ZooKeeperClient
    /// How long the client may take to delete znodes in the background.
    let patience: Duration

    private static let maximumConcurrentReads = 64

    /// Returns the paths of the session's znodes under `root` that outlast ``patience``, sorted. Retries until the
    /// servers are available.
    func leftovers(under root: NodePath) async throws -> [String] {
        var suspects = try await owned(under: [root])
        let deadline = ContinuousClock.now + patience
        while !suspects.isEmpty, .now < deadline {
            try await Task.sleep(for: .milliseconds(100))
            suspects = try await owned(under: suspects)
        }
        return suspects.map(\.string).sorted()
    }

    private func owned(under roots: [NodePath]) async throws -> [NodePath] {
        var pending = roots
        var owned = [NodePath]()
        while !pending.isEmpty {
            let batch = pending.suffix(Self.maximumConcurrentReads)
            pending.removeLast(batch.count)
            try await withThrowingTaskGroup(of: Node?.self) { group in
                for path in batch { group.addTask { try await read(path) } }
                for try await case let node? in group {
                    if node.isOwned { owned.append(node.path) }
                    pending += try node.children.map { try node.path.appending($0) }
                }
            }
        }
        return owned
    }

    private struct Node {
        var path: NodePath
        var children: [String]
        var isOwned: Bool
    }

    private func read(_ path: NodePath) async throws -> Node? {
        while true {
            do throws(ZooKeeperError) {
                let (children, stat) = try await client.childrenAndStat(path)
                return Node(path: path, children: children, isOwned: stat.ephemeralOwner == client.sessionID)
            } catch {
                if error.code == .noNode { return nil }
                guard error.isRetriable || error.code == .sessionExpired else { throw error }
            }
            try await Task.sleep(for: .milliseconds(100))
        }
    }
}
