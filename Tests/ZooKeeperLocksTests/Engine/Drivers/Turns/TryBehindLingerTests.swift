import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

@Suite(.lightweight) struct TryBehindLingerTests {
    @Test(arguments: [false, true]) func repeatedTryGetsALockThatAnotherProcessKeepsIdle(isMultiLock: Bool) async throws
    {
        let ensemble = InterceptedEnsemble()
        try await ensemble.with { owner, _ in
            try await ensemble.with { poller, _ in
                @Sendable func attempt() async throws -> Bool {
                    let lease =
                        try await isMultiLock
                        ? poller.multiLock(["/a", "/lock"]).tryAcquire() : poller.lock("/lock").tryAcquire()
                    await lease?.release()
                    return lease != nil
                }
                try #require(try await owner.lock("/lock").withLock { _ in try await attempt() } == false)
                let lock = try owner.lock(
                    "/lock", options: .init(fairness: .perProcess(maxConsecutive: 100, linger: .seconds(600))))
                try await lock.withLock { _ in }
                try await within(.seconds(60)) { try await waitUntil { try await attempt() } }
            }
        }
    }
}
