import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@Suite(.startsServers) struct ReadinessTests {
    @Test func checkIsACommittedWriteAndFailsByItsDeadlineWhileTheServerIsPaused() async throws {
        try await TestServer.withLongSessions { server, configuration in
            try await ZooKeeperClient.with(configuration) { client in
                for acl in [ACL.open, ACL([.admin, .create], scheme: "world", id: "anyone")] {
                    try await client.setACL([acl], of: .root)
                    let before = try await client.create("/node-", mode: .ephemeralSequential).stat.czxid
                    try await client.checkReadiness(timeout: .seconds(30))
                    let after = try await client.create("/node-", mode: .ephemeralSequential).stat.czxid
                    // The check has its own zxid, even if the ACL denies it.
                    #expect(after == before + 2)
                }
                try server.pause()
                let start = ContinuousClock.now
                await expect(.requestTimedOut) { try await client.checkReadiness(timeout: .milliseconds(200)) }
                #expect(ContinuousClock.now - start < .seconds(10))
                #expect(client.state == .connected)
                try server.resume()
                try await client.checkReadiness(timeout: .seconds(30))
            }
        }
    }
}
