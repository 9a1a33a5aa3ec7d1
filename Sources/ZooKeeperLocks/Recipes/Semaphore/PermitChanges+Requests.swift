import ZooKeeper

extension PermitChanges {
    /// Returns the number that the nearest change above `path` has given to semaphores with `previous` permits.
    static func permits(for path: NodePath, replacing previous: Int, _ client: ZooKeeperClient)
        async throws(ZooKeeperError) -> Int?
    {
        let nodes = sequence(first: path, next: \.parent).dropFirst().compactMap { try? $0.appending(nodeName) }
        var permits: Int?
        try await BulkReader(client: client).read(Array(nodes)) {
            ($0, 0)
        } body: { _, data, _ in
            permits = PermitChanges(data)?.replaced[previous]
            return permits == nil
        }
        return permits
    }
}
