import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

/// Uses each recipe once, and expects it to fail with `code` and a message that contains `words`.
func expectEveryRecipe(
    of client: ZooKeeperClient, toFailWith code: ZooKeeperError.Code, saying words: String,
    sourceLocation: SourceLocation = #_sourceLocation
) async {
    let recipes: [String: @Sendable () async throws -> Void] = [
        "lock": { try await client.lock("/lock").withLock { _ in } },
        "try": { _ = try await client.lock("/try").tryAcquire() },
        "read lock": { try await client.readWriteLock("/rw").readLock.withLock { _ in } },
        "write lock": { try await client.readWriteLock("/rw").writeLock.withLock { _ in } },
        "semaphore": { try await client.semaphore("/permits", permits: 2).withPermits { _ in } },
        "multi-lock": { try await client.multiLock(["/a", "/b"]).withLocks { _ in } },
        "striped lock": { try await client.stripedLock("/stripes", stripes: 4).withLock("key") { _ in } },
        "election": { try await client.election("/election").run { _ in } },
        "batch claim": { _ = try await client.batchClaim("/claims").claim(["x", "y"], upTo: 2) },
        "run once": { _ = try await client.runOnce("/once").value { _ in [] } },
    ]
    await withTaskGroup { group in
        for (name, recipe) in recipes {
            group.addTask {
                do {
                    try await within(.seconds(30), recipe)
                    Issue.record("\(name) did not fail", sourceLocation: sourceLocation)
                } catch {
                    #expect(
                        (error as? LockError)?.session?.code == code, "\(name): \(error)",
                        sourceLocation: sourceLocation)
                    #expect("\(error)".contains(words), "\(name): \(error)", sourceLocation: sourceLocation)
                }
            }
        }
    }
}
