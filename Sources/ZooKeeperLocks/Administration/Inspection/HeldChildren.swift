package import ZooKeeper

extension ZooKeeperClient {
    /// Returns whether each path has a contender, with one request for each. Paths that cannot be read are left out.
    package func occupancy(of paths: [NodePath]) async -> [NodePath: Bool] {
        let listings = await paths.concurrentMap { try? await QueueNames(self.childrenIfExists($0) ?? []) }
        return zip(paths, listings).reduce(into: [:]) { $0[$1.0] = $1.1.map { !$0.contenders.isEmpty } }
    }
}
