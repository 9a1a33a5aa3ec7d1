import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// The in-memory ensemble has no quotas, so these tests need a real server.
struct ResultQuotaTests {
    /// The servers check each operation against the usage before its transaction, so an entry can exceed the quota.
    @Test(.startsServers) func everyStartedBodyIsRecordedAndAFullStoreRecovers() async throws {
        var configuration = TestServer.Configuration()
        configuration.jvmOptions = ["-Dzookeeper.enforceQuota=true"]
        try await TestServer.with(configuration) { server in
            try await ZooKeeperClient.with(.quiet(server.connectString)) { client in
                let limits =
                    (2...6).map { "countHardLimit=\($0)" }
                    + stride(from: 150, to: 900, by: 50).map { "byteHardLimit=\($0)" }
                for (number, limit) in limits.enumerated() {
                    try await limit.apply(to: "/limited-\(number)", client)
                    try await fill("/limited-\(number)", client)
                }

                try await "countHardLimit=20".apply(to: "/full", client)
                try await fill("/full", client)
                let store = try client.resultStore("/full", timeToLive: .milliseconds(1))
                try await waitUntil(every: .milliseconds(100)) {
                    (try? await store.runOnce("next").run { _ in }) != nil
                }
            }
        }
    }

    /// Stores results until the quota rejects a call, which must happen before its body.
    private func fill(_ parent: String, _ client: ZooKeeperClient) async throws {
        for key in 0..<100 {
            let once = try client.runOnce("\(parent)/\(key)")
            var hasRun = false
            do {
                try await once.run { _ in hasRun = true }
            } catch {
                #expect(!hasRun && LockError.Category(error) == .misconfigured, "\(error)")
                return
            }
            #expect(try await once.current() == [])
        }
        Issue.record("the quota of \(parent) was not enforced")
    }
}

extension String {
    /// Creates a znode whose quota has this limit.
    fileprivate func apply(to path: String, _ client: ZooKeeperClient) async throws {
        try await client.create(path)
        try await client.create(NodePath(unchecked: "/zookeeper/quota\(path)"))
        try await client.create(
            NodePath(unchecked: "/zookeeper/quota\(path)/zookeeper_limits"),
            data: Array("count=-1,bytes=-1=;\(self)".utf8))
        try await client.create(
            NodePath(unchecked: "/zookeeper/quota\(path)/zookeeper_stats"), data: Array("count=0,bytes=0".utf8))
    }
}
