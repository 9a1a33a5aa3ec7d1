import ZooKeeper
import ZooKeeperLocks

/// Downloads the given files, with at most three downloads in progress across all processes.
func download(
    _ files: [String], _ client: ZooKeeperClient, fetch: @Sendable @escaping (String) async throws -> Void
) async throws {
    let slots = try client.semaphore("/downloads", permits: 3)
    try await withThrowingTaskGroup { group in
        for file in files {
            group.addTask { try await slots.withPermits { _ in try await fetch(file) } }
        }
        try await group.waitForAll()
    }
}
