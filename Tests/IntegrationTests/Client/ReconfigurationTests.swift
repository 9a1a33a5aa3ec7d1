import TestSupport
import Testing
import ZooKeeperFaultKit
import ZooKeeperTestKit

@testable import ZooKeeper

@Suite(.startsIdleServers) struct ReconfigurationTests {
    /// Without ACL checks, a standalone server lets the test write the configuration. Proxies stand for the members.
    @Test func onlyAClientThatFollowsTheConfigurationFindsItsReplacedServer() async throws {
        var settings = TestServer.Configuration()
        (settings.tickTime, settings.jvmOptions) = (.seconds(30), ["-Dzookeeper.skipACL=yes"])
        try await TestServer.with(settings) { server in
            try await FaultProxy.with(to: server) { original in
                // The timeout is so long that only the watch can report the change in time.
                var configuration = ZooKeeperClient.Configuration.quiet(
                    original.connectString + "/app", sessionTimeout: .seconds(600))
                try await ZooKeeperClient.createRoot(configuration)
                let unaware = try await ZooKeeperClient.connect(configuration)
                configuration.followsReconfiguration = true
                try await ZooKeeperClient.with(configuration) { client in
                    let (session, states) = (client.sessionID, client.states)
                    for port in [1, server.port] { try await announce(port, on: server, to: client) }
                    await original.refuse()
                    await original.cut()
                    _ = await first(of: states) { $0 == .suspended }
                    _ = await first(of: states) { $0 == .connected }
                    #expect(client.sessionID == session && client.connectedServer == server.connectString)
                    #expect(client.keeper.currentSession?.transport.network?.hosts.count == 2)
                    try await client.expireSession()
                    #expect(try await client.exists(.root) != nil)
                }
                #expect(unaware.keeper.currentSession?.transport.network?.hosts == [original.connectString])
                await unaware.close()
            }
        }
    }

    private func announce(_ port: Int, on server: TestServer, to client: ZooKeeperClient) async throws {
        try await ZooKeeperClient.with(.quiet(server.connectString)) {
            _ = try await $0.set(Chroot().configPath, data: Array("server.1=127.0.0.1:2:3;0.0.0.0:\(port)".utf8))
        }
        try await within(.seconds(120)) {
            try await waitUntil(every: .milliseconds(10)) {
                client.keeper.currentSession?.transport.network?.hosts.contains("127.0.0.1:\(port)") == true
            }
        }
    }
}
