import TestSupport
import Testing
import ZooKeeper

@testable import ZooKeeperLocks

/// Tests the release of an item whose record cannot be deleted.
@Suite(.lightweight) struct ClaimRemovalTests {
    enum Obstacle: CaseIterable { case child, newVersion }

    @Test(arguments: Obstacle.allCases) func releasedItemIsNotLeftClaimed(obstacle: Obstacle) async throws {
        try await InterceptedEnsemble().with { client, _ in
            let batch = try await client.batchClaim("/jobs").claim(["item"], upTo: 1)
            let record = try NodePath("/jobs/attempts/item")
            switch obstacle {
            case .child: try await client.create(record.appending("stale-receipt"))
            case .newVersion: try await client.set(record, data: client.get(record).data)
            }
            await batch.release()
            try await expectNoChildren(at: NodePath("/jobs/claims"), client, within: .seconds(30))
        }
    }

    @Test func recordIsDeletedOnceTheLeaderNoLongerCountsAnOldReceipt() async throws {
        let ensemble = InterceptedEnsemble()
        try await ensemble.with { other, _ in
            try await ensemble.with { client, interceptor in
                let batch = try await client.batchClaim("/jobs").claim(["item"], upTo: 1)
                let receipt = try NodePath("/jobs/attempts/item/stale-receipt")
                try await other.create(receipt)
                let attempts = Counter()
                interceptor.setRule { $0.operations.count == 3 && attempts.add() > 1 ? .pause : .forward }
                async let release: Void = batch.release()
                try await waitUntil { attempts.value > 1 }
                try await other.delete(receipt)
                interceptor.resume()
                await release
                try await expectNoChildren(at: NodePath("/jobs/attempts"), other, within: .seconds(30))
            }
        }
    }

    @Test func claimOfAFailedCallIsRemovedAfterItsRecordWasDeleted() async throws {
        let ensemble = InterceptedEnsemble()
        try await ensemble.with { other, _ in
            try await ensemble.with { client, interceptor in
                let jobs = try client.batchClaim("/jobs")
                await (try await jobs.claim(["a"], upTo: 1)).release()
                let stuck = try NodePath("/jobs/claims/b")
                interceptor.setRule { $0.operations.contains { $0.path == stuck } ? .reject(.throttled) : .forward }
                let call = Task { try await jobs.claim(["a", "b"], upTo: 2) }
                try await waitForChildren(of: NodePath("/jobs/claims"), other, count: 1)
                let record = try NodePath("/jobs/attempts/a")
                for name in try await other.children(record) { try await other.delete(record.appending(name)) }
                try await other.delete(record)
                call.cancel()
                _ = await call.result
                try await expectNoChildren(at: NodePath("/jobs/claims"), other, within: .seconds(30))
            }
        }
    }
}
