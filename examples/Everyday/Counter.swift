import ZooKeeper

/// Increments a counter shared by all processes. No increment is lost, even if several processes update it
/// concurrently.
func countVisitor(_ client: ZooKeeperClient) async throws -> Int {
    var count = 0
    try await client.update(NodePath("/visitors")) { data in
        count = data.flatMap { Int(String(decoding: $0, as: UTF8.self)) } ?? 0
        count += 1
        return Array(String(count).utf8)
    }
    return count
}
