import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

@Suite(.lightweight) struct KeyFairnessTests {
    @Test func severalKeysUseStrictFairnessAndExcludeTurns() async throws {
        try await MemoryEnsemble().with { client in
            let fairness = DistributedLock.Fairness.perProcess(maxConsecutive: 100, linger: .seconds(600))
            let keys = try client.keyedLock("/keys", options: .init(fairness: fairness))
            let turn = try await keys.withLock("a") { $0.fencingToken }
            let both = try await keys.acquire(["a", "b"])
            #expect(both.fencingToken.rawValue > turn.rawValue && both.fencingToken.turn == nil)
            #expect(try await keys.tryAcquire("b") == nil)
            await both.release()
        }
    }
}
