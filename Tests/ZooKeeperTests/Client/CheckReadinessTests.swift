import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@Suite(.lightweight) struct CheckReadinessTests {
    @Test func checkChangesNothingAndReportsWhyItFails() async throws {
        let ensemble = MemoryEnsemble()
        let client = try await ensemble.connect()
        let root = try await client.exists(.root)
        try await client.checkReadiness(timeout: .seconds(Int64.max))
        #expect(try await client.exists(.root) == root)
        await expect(.invalidTimeout) { try await client.checkReadiness(timeout: .zero) }
        try await ensemble.disconnect(client)
        let error = await #expect(throws: ZooKeeperError.self) {
            try await client.checkReadiness(timeout: .milliseconds(10))
        }
        #expect(error?.code == .requestTimedOut && error?.detail.hasPrefix("no quorum responded") == true)
        try await ensemble.reconnect(client)
        try await client.checkReadiness(timeout: .seconds(30))
        await client.close()
        await expect(.closed) { try await client.checkReadiness() }
    }

    @Test func deletedChrootFailsTheCheck() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { admin in
            try await admin.create("/app")
            let client = try await ensemble.connect(MemoryEnsemble.testConfiguration.with(servers: "memory:2181/app"))
            try await admin.delete("/app")
            await expect(.chrootMissing) { try await client.checkReadiness(timeout: .seconds(30)) }
            await client.close()
        }
    }
}
