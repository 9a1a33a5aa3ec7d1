import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

@Suite(.lightweight) struct MultiLockFastPathTests {
    @Test(arguments: ["/a", "/b"]) func multiLockThatIsFirstInOnlyOneQueueIsNotGranted(held: String) async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let locks = try client.multiLock(["/a", "/b"])
            for _ in 0..<2 * UncontendedFastPath.defaultMinimumStreak { try await locks.withLocks { _ in } }
            try await ensemble.with { other in
                try await other.lock(held).withLock { _ in
                    let lease = try await locks.tryAcquire()
                    #expect(lease == nil)
                }
            }
        }
    }
}
