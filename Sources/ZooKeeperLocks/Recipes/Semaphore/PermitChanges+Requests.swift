import ZooKeeper

extension PermitChanges {
    /// Returns the combined records of the ancestors of `path`. Nearer records take precedence.
    static func inherited(by path: NodePath, _ client: ZooKeeperClient) async throws(ZooKeeperError) -> Self {
        let nodes = sequence(first: path, next: \.parent).dropFirst().compactMap { try? $0.appending(nodeName) }
        var changes = Self()
        try await BulkReader(client: client).read(Array(nodes)) {
            (path: $0, size: 0)
        } body: { _, data, _ in
            if let ancestor = Self(data) { changes.inherit(from: ancestor) }
            // Continue with the next ancestor.
            return true
        }
        return changes
    }
}
