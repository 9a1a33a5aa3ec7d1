import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

@Suite(.startsServers) struct ZklockBreakTests {
    @Test func removedWaiterIsReportedAsRejoining() async throws {
        try await withZklock { zklock, client in
            let holder = try await client.lock("/x").acquire()
            async let next = client.lock("/x").acquire()
            let waiter = try #require(try await Zklock.queue(client) { !$0.waiting.isEmpty }.waiting.first)
            try await zklock.check("break --token \(waiter.fencingToken) /x", prints: "rejoin", "zklock revoke")
            try await zklock.check("break --token \(holder.fencingToken) /x", prints: "has lost /x")
            let lease = try await next
            #expect(lease.fencingToken > waiter.fencingToken)
            for lease in [holder, lease] { await lease.release() }
        }
    }
}
