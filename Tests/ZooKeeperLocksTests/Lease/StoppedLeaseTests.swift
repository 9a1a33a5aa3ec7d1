import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// The time between the two steps of a loss, in which the session can recover.
@Suite(.lightweight) struct StoppedLeaseTests {
    @Test(arguments: [DistributedLock.Fairness.strict, .perProcess(maxConsecutive: 2)])
    func recoveryBeforeTheReportDoesNotExtendAStoppedHolder(fairness: DistributedLock.Fairness) async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let lease = try await client.lock("/lock", options: .init(fairness: fairness)).acquire()
            let batch = try await client.batchClaim("/batch").claim(["item"], upTo: 1)
            let healthy = try await client.lock("/healthy").acquire()
            lease.holder.stop(because: .leaseExpired)
            batch.stop(because: .leaseExpired)
            let (leaseEnd, batchEnd) = (lease.validUntil, batch.validUntil)

            // The handshake starts a new lease.
            try await ensemble.disconnect(client)
            try await ensemble.reconnect(client)
            try await waitUntil {
                try await client.set(healthy.path, data: [])
                return healthy.validUntil > max(leaseEnd, batchEnd)
            }
            lease.holder.finishLoss()
            batch.finishLoss()
            #expect(lease.validUntil == leaseEnd)
            #expect(batch.validUntil == batchEnd)
            await healthy.release()
        }
    }
}
