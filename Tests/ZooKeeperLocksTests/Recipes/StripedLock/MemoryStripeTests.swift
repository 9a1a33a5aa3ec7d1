import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Striped locks over an ensemble in memory.
@Suite(.light) struct MemoryStripeTests {
    /// A key that belongs to a stripe for which `condition` holds.
    private func key(of lock: StripedLock, where condition: (Int) -> Bool) -> String {
        var number = 0
        while !condition(lock.stripe(of: "order-\(number)")) { number += 1 }
        return "order-\(number)"
    }

    @Test func aPathHasUpToTheLargestNumberOfStripes() async throws {
        try await MemoryEnsemble().with { client in
            let most = StripedLock.maximumStripes
            let lock = try client.stripedLock("/orders", stripes: most)
            let last = key(of: lock) { $0 == most - 1 }
            let token = try await lock.withLocks([last, key(of: lock) { $0 == 0 }]) { lease in
                let holders = try await client.children(lock.path(of: last))
                #expect(holders.count == 1)
                return lease.fencingToken
            }
            // What the path says of them is understood by the next program.
            let next = try await client.stripedLock("/orders", stripes: most).withLock(last) { $0.fencingToken }
            #expect(next > token)
            for stripes in [most + 1, .max, 0, -1] {
                await expect(.invalidArgument) { try client.stripedLock("/orders", stripes: stripes) }
                await expect(.invalidArgument) { try client.stripedLock("/orders", stripes: stripes, replacing: most) }
                await expect(.invalidArgument) { try client.stripedLock("/orders", stripes: most, replacing: stripes) }
            }
        }
    }

    @Test func aBodyRunsOnlyIfAllStripesAreFree() async throws {
        try await MemoryEnsemble().with { client in
            let lock = try client.stripedLock("/orders", stripes: 8)
            let taken = "order-4711"
            let other = key(of: lock) { $0 != lock.stripe(of: taken) }
            let lease = try await lock.acquire([taken])
            for keys in [[taken], [other, taken]] {
                #expect(try await lock.withLocksIfAvailable(keys) { _ in Issue.record("ran") } == nil)
            }
            try await expectNobodyLeft(at: lock.path(of: other), client)
            #expect(try await lock.withLocksIfAvailable([other]) { _ in 7 } == 7)
            await lease.release()
            #expect(try await lock.withLocksIfAvailable([taken, other]) { _ in 7 } == 7)
        }
    }
}
