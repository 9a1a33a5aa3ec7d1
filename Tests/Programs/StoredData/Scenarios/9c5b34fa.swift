// A job set with one key that is in use, and one that its sweep has marked as absent.
import ZooKeeper
import ZooKeeperLocks

func configuration(servers: String) -> ZooKeeperClient.Configuration { .init(servers: servers) }

@MainActor func scenario(_ recording: Recording) async throws {
    let client = recording.client
    let clock = ScenarioClock()
    let set = try client.jobSet("/reports", options: .init(label: "instance", clock: clock))
    try set.setSchedules(["kept": .every(.seconds(3600)), "removed": .every(.seconds(3600))])
    let first = Task { try await set.run { _, _, _ in } }
    try await JobInstance.settle()
    clock.now = time(1)
    try await JobInstance.settle()
    first.cancel()
    try await first.value

    // A position at the start of time makes a step of the sweep due when the next instance starts.
    try await client.create("/reports/%sweep", data: Array("sweep 1\n0".utf8))
    try set.setSchedules(["kept": .every(.seconds(3600))])
    Task { try await set.run { _, _, _ in } }
    try await recording.wait {
        let control = try? await client.get("/reports/removed/schedule-control").data
        return String(decoding: control ?? [], as: UTF8.self).contains("absent")
    }
    try await JobInstance.settle()
}
