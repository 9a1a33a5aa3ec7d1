import ZooKeeper
import ZooKeeperLocks

/// Writes the report for a day once, however many machines call this, and returns its location to every caller
/// for 30 days.
func report(of day: String, _ client: ZooKeeperClient, by write: () async throws -> String) async throws -> String {
    let reports = try client.resultStore("/reports", timeToLive: .seconds(30 * 86_400))
    return try await reports.runOnce(day).value(as: String.self) { _ in try await write() }
}
