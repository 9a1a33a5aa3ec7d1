import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@Suite(.lightweight) struct TestedBehaviorTests {
    @Test func clientsWithoutAConfigurationHaveTheTestedVersion() async throws {
        let ensemble = MemoryEnsemble()
        let client = try await ensemble.connect()
        #expect(client.configuration.behaviorVersion == testedBehavior)
        await client.close()
        try await ensemble.with { client in #expect(client.configuration.behaviorVersion == testedBehavior) }
        try await InterceptedEnsemble().with { client, _ in
            #expect(client.configuration.behaviorVersion == testedBehavior)
        }
    }

    @Test func publicDefaultsStayOnVersion1() {
        #expect(MemoryEnsemble.configuration.behaviorVersion == .v1)
        #expect(ZooKeeperClient.Configuration(servers: "zk1").behaviorVersion == .v1)
    }
}
