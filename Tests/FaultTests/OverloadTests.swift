import TestSupport
import Testing
import ZooKeeper
import ZooKeeperFaultKit
import ZooKeeperLocks
import ZooKeeperTestKit

extension FaultTests {
    /// Tests that an overloaded client harms neither the servers nor its own holders.
    @Suite(.startsIdleServers, .serialized, .toleratesSchedulingDelay(upTo: .milliseconds(500))) struct Overload {
        @Test func serverRestartsAfterASessionThatUsedAllOfItsRoom() async throws {
            try await TestServer.with { server in
                let configuration = ZooKeeperClient.Configuration.toleratingRestarts(server.connectString)
                let client = try await ZooKeeperClient.connect(configuration)
                let name = String(repeating: "x", count: 4_000)
                var count = 0
                await expect(.tooManyEphemeralNodes) {
                    while count < 600 {
                        try await client.create(NodePath("/\(name)"), mode: .ephemeralSequential)
                        count += 1
                    }
                }
                #expect(count == 518)
                await client.close()
                try await server.restart()
                try await ZooKeeperClient.with(configuration) { client in
                    try await waitForChildren(of: .root, client) { $0 < 10 }
                }
            }
        }

        /// Without a limit on the entries in flight, the burst would delay a heartbeat by more than a session timeout.
        @Test func burstOverASlowConnectionEndsAndTheHolderKeepsItsLock() async throws {
            try await TestServer.with { server in
                try await FaultProxy.with(to: server) { proxy in
                    await proxy.limit(bytesPerSecond: 100_000, .toServer)
                    try await ZooKeeperClient.with(.quiet(proxy.connectString, sessionTimeout: .seconds(8))) { client in
                        let (orders, finished) = (try client.keyedLock("/orders"), Counter())
                        let lease = try await client.lock("/held").acquire()
                        try await withThrowingDiscardingTaskGroup { group in
                            for key in 0..<2_000 {
                                group.addTask { try await orders.withLock("\(key)") { _ in _ = finished.add() } }
                            }
                        }
                        #expect(finished.value == 2_000)
                        #expect(lease.isHeld, .timing)
                        await lease.release()
                    }
                }
            }
        }
    }
}
