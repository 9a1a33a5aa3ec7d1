package import ZooKeeper

extension ZooKeeperClient {
    /// Returns those of `paths` that have a contender, with one request for each. Unreadable paths are left out.
    package func heldLocks(among paths: [NodePath]) async -> [NodePath] {
        await withTaskGroup(of: NodePath?.self) { group in
            for path in paths {
                group.addTask {
                    (try? await self.children(path))?.contains { ContenderName($0) != nil } == true ? path : nil
                }
            }
            var held: [NodePath] = []
            for await case let path? in group { held.append(path) }
            return held.sorted { $0.string < $1.string }
        }
    }
}
