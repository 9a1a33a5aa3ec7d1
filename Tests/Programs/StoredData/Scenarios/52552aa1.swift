// The start record of a crashed call, which has a kind of its own.
import ZooKeeper
import ZooKeeperLocks

func configuration(servers: String) -> ZooKeeperClient.Configuration { .init(servers: servers) }

@MainActor func scenario(_ recording: Recording) async throws {
    try await recording.client.create("/results")
    let crashing = try await recording.connect()
    try? await crashing.runOnce("/results/crashed", options: .init(label: "till")).run { _ in await crashing.close() }
}
