import TestSupport
import Testing
import ZooKeeper
import ZooKeeperFaultKit
import ZooKeeperLocks
import ZooKeeperTestKit

/// Keyed locks and shared transactions, through a proxy that makes round trips long enough to count.
@Suite(.startsIdleServers) struct KeyedLockServerTests {
    private static let roundTrip = Duration.milliseconds(200)

    private func withSlowClient(_ body: (ZooKeeperClient, FaultProxy) async throws -> Void) async throws {
        try await TestServer.withLongSessions { server, configuration in
            try await FaultProxy.with(to: server) { proxy in
                try await ZooKeeperClient.with(configuration.with(servers: proxy.connectString)) { client in
                    try await client.keyedLock("/orders").withLock("first") { _ in }
                    try await body(client, proxy)
                }
            }
        }
    }

    @Test(arguments: [false, true])
    func uncontendedKeyIsAcquiredInOneRoundTrip(repeatsKey: Bool) async throws {
        try await withSlowClient { client, proxy in
            let orders = try client.keyedLock("/orders")
            await proxy.delay(Self.roundTrip / 2)
            var times: [Duration] = []
            for order in 0..<5 {
                let start = ContinuousClock.now
                times.append(try await orders.withLock(repeatsKey ? "same" : "\(order)") { _ in .now - start })
            }
            #expect(times.sorted()[1] < Self.roundTrip * 1.9, "\(times)")
            try await waitForChildren(of: orders.path, client, count: 0)
        }
    }

    @Test func concurrentKeysShareTransactionsDespiteAKeyThatIsHeldElsewhere() async throws {
        try await withSlowClient { client, proxy in
            let orders = try client.keyedLock("/orders")
            let busy = try await DistributedLock(orders.path(of: "busy"), client: client).acquire()
            await proxy.delay(Self.roundTrip / 2)
            func acquire(_ keys: [String]) async throws -> [Lease] {
                try await withThrowingTaskGroup(of: Lease?.self) { group in
                    for key in keys { group.addTask { try await orders.tryAcquire(key) } }
                    return try await group.reduce(into: []) { if let lease = $1 { $0.append(lease) } }
                }
            }
            let shared = try await acquire((0..<64).map { "a\($0)" })
            #expect(shared.count == 64 && Set(shared.map(\.fencingToken)).count <= 16)
            let neighbours = try await acquire((0..<64).map { $0 == 30 ? "busy" : "b\($0)" })
            #expect(neighbours.count == 63)
            await withDiscardingTaskGroup { group in
                for lease in shared + neighbours + [busy] {
                    group.addTask {
                        let stat = try? await client.exists(lease.node)
                        #expect(stat?.czxid == lease.fencingToken.rawValue)
                        await lease.release()
                    }
                }
            }
            // At most the container of the plain lock remains.
            try await waitForChildren(of: orders.path, client) { $0 <= 1 }
        }
    }

    @Test func plainLocksOnTheFastPathShareTransactionsAndKeepRisingTokens() async throws {
        try await withSlowClient { client, proxy in
            await proxy.delay(.milliseconds(10))
            let tokens = try await withThrowingTaskGroup(of: [FencingToken].self) { group in
                for index in 0..<32 {
                    let lock = try client.lock("/plain/\(index)")
                    group.addTask {
                        var tokens: [FencingToken] = []
                        for _ in 0..<30 { tokens.append(try await lock.withLock { $0.fencingToken }) }
                        return tokens
                    }
                }
                return try await group.reduce(into: []) { $0.append($1) }
            }
            for tokens in tokens { #expect(zip(tokens, tokens.dropFirst()).allSatisfy { $0 < $1 }) }
            #expect(Set(tokens.joined()).count < 32 * 30 * 3 / 4)
        }
    }
}
