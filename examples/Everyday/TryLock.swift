import ZooKeeper
import ZooKeeperLocks

/// Runs the clean-up unless another client is already running it. Returns whether it ran.
func cleanUp(_ client: ZooKeeperClient, by work: () async throws -> Void) async throws -> Bool {
    let lock = try client.lock("/jobs/clean-up")
    let done: Void? = try await lock.withLockIfAvailable { _ in try await work() }
    return done != nil
}
