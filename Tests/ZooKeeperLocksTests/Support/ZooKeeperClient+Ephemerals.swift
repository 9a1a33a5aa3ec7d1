import ZooKeeper

extension ZooKeeperClient {
    /// Returns the ephemeral znodes of all sessions at and below `path`.
    func ephemeralNodes(under path: NodePath) async throws -> [NodePath] {
        guard let stat = try await exists(path) else { return [] }
        if stat.ephemeralOwner != 0 { return [path] }
        var nodes: [NodePath] = []
        for name in try await childrenIfExists(path) ?? [] where name != "zookeeper" {
            nodes += try await ephemeralNodes(under: path.appending(name))
        }
        return nodes
    }
}
