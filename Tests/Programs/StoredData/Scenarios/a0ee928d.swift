// The start record of a crashed call, a result with its time to live, and the position of a store's sweep.
import ZooKeeper
import ZooKeeperLocks

func configuration(servers: String) -> ZooKeeperClient.Configuration { .init(servers: servers) }

@MainActor func scenario(_ recording: Recording) async throws {
    try await recording.client.create("/results")
    let crashing = try await recording.connect()
    try? await crashing.runOnce("/results/crashed", options: .init(label: "till")).run { _ in await crashing.close() }

    let sweeping = try await recording.connect()
    let store = try sweeping.resultStore("/store", timeToLive: .milliseconds(1))
    _ = try await store.runOnce("lasting", options: .init(timeToLive: .seconds(86_400))).value { _ in
        Array("receipt".utf8)
    }
    try await recording.wait { await recording.children("/store").contains("%sweep") }
    await sweeping.shutDown()
}
