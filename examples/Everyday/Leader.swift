import ZooKeeper
import ZooKeeperLocks

/// Runs `schedule` on the elected machine. If that machine fails, the next candidate takes over. Returns when the task
/// is cancelled.
func lead(_ client: ZooKeeperClient, at address: String, schedule: (Lease) async throws -> Void) async throws {
    var options = LeaderElection.Options()
    options.data = Array(address.utf8)
    try await client.election("/scheduler", options: options).run { lease in
        try await schedule(lease)
    }
}

/// Returns the leader's address, or `nil` if there is currently no leader.
func leader(_ client: ZooKeeperClient) async throws -> String? {
    let leader = try await client.election("/scheduler").leader()
    return leader.map { String(decoding: $0.data, as: UTF8.self) }
}
