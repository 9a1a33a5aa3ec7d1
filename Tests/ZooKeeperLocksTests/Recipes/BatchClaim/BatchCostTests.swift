import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

@Suite(.cpuBound) struct BatchCostTests {
    /// The session notifies a batch once for each of its items.
    @Test func losingABatchHasLinearCost() async throws {
        try await MemoryEnsemble().with { client in
            let (recipe, session) = (try client.batchClaim("/rows"), try #require(client.currentSession))
            session.end(.closed)
            expectLinearCost(upTo: 4_000) { count in
                let claimed = (0..<count).map { index in
                    let item = ClaimedItem(
                        id: "\(index)", fencingToken: .init(rawValue: 1), attempt: 1, previousOwner: nil)
                    return ClaimedBatch.Claimed(item, ClaimPaths(recipe.path, item: ItemName(item.id), receipt: "m"))
                }
                let batch = ClaimedBatch(recipe, claimed, session, label: nil, file: #fileID, line: #line)
                for _ in 0..<count { batch.endEarly(.leaseExpired) }
                #expect(batch.remaining.isEmpty)
            }
        }
    }
}
