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

    @Test func deprecatedDefaultsStayOnVersion1() {
        #expect((Defaults() as any DeprecatedDefaults).all.map(\.behaviorVersion) == [.v1, .v1, .v1])
    }
}

/// A call through a protocol causes no deprecation warning.
private protocol DeprecatedDefaults {
    var all: [ZooKeeperClient.Configuration] { get }
}

private struct Defaults: DeprecatedDefaults {
    @available(*, deprecated) var all: [ZooKeeperClient.Configuration] {
        [MemoryEnsemble.configuration, .init(servers: "zk1"), .init(servers: "zk1", sessionTimeout: .seconds(5))]
    }
}
