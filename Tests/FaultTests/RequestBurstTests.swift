import TestSupport
import Testing
import ZooKeeper
import ZooKeeperFaultKit
import ZooKeeperLocks
import ZooKeeperTestKit

extension FaultTests {
    /// A holder's own requests need more than a session timeout to cross a slow link.
    @Suite(.startsIdleServers, .toleratesSchedulingDelay(upTo: .milliseconds(500))) struct RequestBursts {
        private let log = Recorder<String>()
        private let data = [UInt8](repeating: 1, count: 200_000)

        private func holdLock(sending request: @escaping @Sendable (ZooKeeperClient) async throws -> Void) async throws
        {
            try await TestServer.with { server in
                try await FaultProxy.with(to: server) { proxy in
                    var configuration = ZooKeeperClient.Configuration.quiet(
                        proxy.connectString, sessionTimeout: .seconds(10))
                    configuration.requestTimeout = .seconds(300)
                    try await ZooKeeperClient.with(configuration.logging(to: log)) { client in
                        try await client.create("/data", data: data)
                        await proxy.limit(bytesPerSecond: 2_500_000)
                        try await client.lock("/lock").withLock { _ in
                            try await withThrowingDiscardingTaskGroup { group in
                                for _ in 0..<200 { group.addTask { try await request(client) } }
                            }
                        }
                    }
                }
            }
        }

        @Test func holderKeepsItsLockThroughABurstOfWrites() async throws {
            let writes = Counter()
            try await holdLock { client in
                try await client.set("/data", data: data)
                writes.add()
            }
            #expect(writes.value == 200)
        }

        @Test func lossBehindLargeResponsesIsBlamedOnOwnRequests() async throws {
            let error = await #expect(throws: LockError.self) { try await holdLock { _ = try await $0.get("/data") } }
            #expect(error?.category == .lost, .timing)
            await flushLog()
            #expect(log.all.contains { $0.contains("behind this client's own requests") }, .timing("\(log.all)"))
        }
    }
}
