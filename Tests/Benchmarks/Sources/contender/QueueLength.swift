import ZooKeeper

/// Polls the number of contenders in a queue, for the calls that do not report their positions.
struct QueueLength {
    private let path: String
    private let client: ZooKeeperClient
    private let znodesPerContender: Int

    init(ofSingleContenderAt path: String, _ client: ZooKeeperClient) async throws {
        self.path = path
        self.client = client
        znodesPerContender = try await client.children(path).count
    }

    func wait(for contenders: Int) async throws {
        while try await Int(client.exists(path)?.numChildren ?? 0) < contenders * znodesPerContender {
            try Task.checkCancellation()
        }
    }
}
