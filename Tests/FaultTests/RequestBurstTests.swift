import TestSupport
import Testing
import ZooKeeperFaultKit
import ZooKeeperLocks
import ZooKeeperTestKit

@testable import ZooKeeper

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

        /// The writes in flight need about 1.4 s.
        @Test func closeEndsTheSessionBehindWritesThatTakeOverASecond() async throws {
            try await TestServer.with { server in
                try await FaultProxy.with(to: server) { proxy in
                    let client = try await ZooKeeperClient.connect(
                        .quiet(proxy.connectString, sessionTimeout: .seconds(10)))
                    try await client.create("/data")
                    try await client.create("/owned", mode: .ephemeral)
                    let session = try #require(client.currentSession)
                    await proxy.freeze(.toServer)
                    await proxy.limit(bytesPerSecond: 1_000_000, .toServer)
                    let write = Request.set(try NodePath("/data"), data: Array(data.prefix(10_000)), version: nil)
                    for _ in 0..<135 { session.submit(write, deadline: .firm(after: .seconds(300))) { _ in } }
                    await proxy.thaw()
                    await client.close()
                    let owned = try await ZooKeeperClient.with(.quiet(server.connectString)) {
                        try await $0.exists("/owned")
                    }
                    #expect(owned == nil, .timing)
                }
            }
        }

        @Test func lossBehindLargeResponsesIsBlamedOnOwnRequests() async throws {
            let error = await #expect(throws: LockError.self) { try await holdLock { _ = try await $0.get("/data") } }
            #expect(error?.category == .lost, .timing)
            await flushLog()
            #expect(log.all.contains { $0.contains("behind this client's own requests") }, .timing("\(log.all)"))
        }
    }
}
