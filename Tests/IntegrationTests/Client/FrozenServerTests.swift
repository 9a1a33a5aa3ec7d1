import TestSupport
import Testing
import ZooKeeperFaultKit
import ZooKeeperTestKit

@testable import ZooKeeper

@Suite(.startsIdleServers) struct FrozenServerTests {
    @Test(arguments: [false, true]) func timedOutWritesAreLimitedAndTheSessionRecovers(reconnects: Bool) async throws {
        try await FaultProxy.with(to: SharedServer.server.value) { proxy in
            try await ZooKeeperClient.with(.quiet(proxy.connectString).patient) { client in
                let session = try #require(client.keeper.currentSession)
                let (path, data) = (try NodePath("/never-created"), [UInt8](repeating: 1, count: 1_000_000))
                await proxy.freeze()
                for _ in 0..<30 {
                    _ = await session.perform(.set(path, data: data, version: nil), deadline: .firm(after: .zero))
                }
                #expect(session.transport.requestsInFlight < 12)
                if reconnects { await proxy.cut() }
                await proxy.thaw()
                #expect(try await client.exists(path) == nil)
                try await waitUntil(within: .seconds(30)) { session.core.withLock { $0.requests.count == 0 } }
            }
        }
    }
}
