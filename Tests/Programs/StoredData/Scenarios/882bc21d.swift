// The assignment of a shard group, with the znodes of an instance that runs both shards.
import ZooKeeper
import ZooKeeperLocks

func configuration(servers: String) -> ZooKeeperClient.Configuration { .init(servers: servers) }

@MainActor func scenario(_ recording: Recording) async throws {
    let shards = try await recording.connect().shards("/shards", count: 2, options: .init(label: "web-2"))
    Task { try await shards.run { _, _ in try await Task.sleep(for: .seconds(600)) } }
    for shard in 0..<2 {
        try await recording.wait { (try? await recording.client.election("/shards/\(shard)").leader()) != nil }
    }
}
