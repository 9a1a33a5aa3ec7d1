package import ZooKeeper

extension ZooKeeperClient {
    /// Returns whether each path has a contender, with one request for each. Paths that cannot be read are left out.
    package func occupancy(of paths: [NodePath]) async -> [NodePath: Bool] {
        await withTaskGroup(of: [NodePath: Bool].self) { group in
            for path in paths {
                group.addTask {
                    guard let names = try? await QueueNames(self.childrenIfExists(path) ?? []) else { return [:] }
                    return [path: !names.contenders.isEmpty]
                }
            }
            var result: [NodePath: Bool] = [:]
            for await part in group { result.merge(part) { $1 } }
            return result
        }
    }
}
