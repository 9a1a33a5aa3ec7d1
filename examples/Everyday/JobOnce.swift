import ZooKeeper
import ZooKeeperLocks

/// Writes the report for a day once, however many machines call this, and returns its location to every caller.
func report(of day: String, _ client: ZooKeeperClient, by write: () async throws -> String) async throws -> String {
    let job = try client.runOnce("/reports/\(day)")
    return try await job.value(as: String.self) { _ in try await write() }
}
