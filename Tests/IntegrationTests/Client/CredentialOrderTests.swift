import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@Suite(.startsServers) struct CredentialOrderTests {
    /// Apache's build of the C client only queues a credential. In this session, it pings only every 20 s.
    @Test func credentialIsSentWithoutWaitingForAPing() async throws {
        try await TestServer.withLongSessions { _, configuration in
            var configuration = configuration
            configuration.requestTimeout = .seconds(10)
            try await ZooKeeperClient.with(configuration) { client in
                for user in 0..<5 { try await client.authenticate(.digest(user: "\(user)", password: "secret")) }
            }
        }
    }

    /// The C client queues a credential packet ahead of all unsent data, which could place it in the middle of a
    /// partially sent write.
    @Test func credentialDoesNotCorruptPartiallySentWrite() async throws {
        try await SharedServer.withRoot { configuration in
            let (writers, data) = (4, [UInt8](repeating: 65, count: 900_000))
            try await ZooKeeperClient.with(configuration) { reader in
                for number in 0..<writers { try await reader.create(NodePath("/n\(number)")) }
                for round in 0..<10 {
                    try await ZooKeeperClient.with(configuration) { client in
                        try await withThrowingTaskGroup(of: Void.self) { group in
                            for number in 0..<writers {
                                group.addTask { try await client.set(NodePath("/n\(number)"), data: data) }
                            }
                            group.addTask { try await client.authenticate(.digest(user: "shop", password: "\(round)")) }
                            try await group.waitForAll()
                        }
                    }
                    for number in 0..<writers {
                        let found = try await reader.get(NodePath("/n\(number)")).data
                        #expect(found == data, "round \(round)")
                    }
                }
            }
        }
    }
}
