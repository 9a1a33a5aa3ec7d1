import Foundation
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

/// A server that is behind a client's last seen zxid rejects that client's session indefinitely, while it serves other
/// sessions normally.
@Suite(.startsIdleServers) struct RefusingServerTests {
    private static let configuration = {
        var configuration = TestServer.Configuration()
        configuration.tickTime = .milliseconds(200)
        return configuration
    }()

    private func client(of server: TestServer) async throws -> ZooKeeperClient {
        let client = try await ZooKeeperClient.connect(.quiet(server.connectString, sessionTimeout: .seconds(2)))
        for number in 0..<5 { try await client.ensureExists(NodePath("/seen-\(number)"), mode: .persistent) }
        return client
    }

    private func removeData(of server: TestServer) throws {
        try FileManager.default.removeItem(atPath: server.directory + "/data/version-2")
    }

    private func expectRecovery(_ client: ZooKeeperClient, after session: Int64?) async throws {
        try await within(.seconds(60)) {
            while client.sessionID == session || client.state != .connected {
                _ = await first(of: client.states) { $0 == .connected && client.sessionID != session }
            }
        }
        #expect(try await client.exists(.root) != nil)
        #expect(try await client.exists(NodePath("/seen-4")) == nil)
        await client.close()
    }

    @Test func clientRecoversAfterServerLosesData() async throws {
        try await TestServer.with(Self.configuration) { server in
            let client = try await client(of: server)
            let session = client.sessionID
            try await server.kill()
            try removeData(of: server)
            try await server.restart()
            try await expectRecovery(client, after: session)
        }
    }

    @Test func clientRecoversAfterServerIsRestoredFromBackup() async throws {
        try await TestServer.with(Self.configuration) { server in
            let (data, copy) = (server.directory + "/data/version-2", server.directory + "/copy")
            try await server.kill()
            try FileManager.default.copyItem(atPath: data, toPath: copy)
            try await server.restart()
            let client = try await client(of: server)
            let session = client.sessionID
            try await server.kill()
            try removeData(of: server)
            try FileManager.default.copyItem(atPath: copy, toPath: data)
            try await server.restart()
            try await expectRecovery(client, after: session)
        }
    }

    /// A lock can create a missing chroot znode, but not its ancestors.
    @Test func nestedChrootIsRecreatedAfterDataLoss() async throws {
        try await TestServer.with(Self.configuration) { server in
            let configuration = ZooKeeperClient.Configuration.quiet(
                server.connectString + "/prod/shop", sessionTimeout: .seconds(4))
            try await ZooKeeperClient.createRoot(configuration)
            let (holder, waiter) = (
                try await ZooKeeperClient.connect(configuration), try await ZooKeeperClient.connect(configuration)
            )
            let held = try await holder.lock("/jobs").acquire()
            let waiting = Task { try await waiter.lock("/jobs").acquire() }
            try await waitForChildren(of: held.path, holder, count: 2)
            try await server.kill()
            try removeData(of: server)
            try await server.restart()
            // The holder lost the lock when its session ended and does not request it again.
            let lease = try await within(.seconds(60)) { try await waiting.value }
            #expect(lease.isHeld)
            await lease.release()
            await held.release()
            await holder.close()
            await waiter.close()
        }
    }

    /// By the time of the update, the client has been trying to reach the old servers for a long time.
    @Test func serversUpdatedLateInOutageAreUsed() async throws {
        try await TestServer.with(Self.configuration) { old in
            try await TestServer.with(Self.configuration) { new in
                let client = try await client(of: old)
                let session = client.sessionID
                try await old.kill()
                _ = await first(of: client.states) { $0 == .suspended }
                // The client starts a temporary session after three quarters of the session timeout.
                try await Task.sleep(for: client.sessionTimeout * 2)
                try await client.updateServers(new.connectString)
                try await expectRecovery(client, after: session)
            }
        }
    }
}
