import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

@Suite(.lightweight) struct RunOnceWithoutResultTests {
    private struct Failure: Error {}

    @Test func bodyRunsUntilItHasSucceededOnce() async throws {
        try await MemoryEnsemble().with { client in
            let once = try client.runOnce("/migration")
            await #expect(throws: Failure.self) { try await once.run { _ in throw Failure() } }
            var runs = 0
            for _ in 1...2 { try await once.run { _ in runs += 1 } }
            #expect(runs == 1)
            #expect(try await once.current() == [])
        }
    }
}
