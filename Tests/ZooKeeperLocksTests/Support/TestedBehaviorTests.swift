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

    @Test func clientsWithoutAConfigurationHaveTimeoutsOfTenMinutes() async throws {
        let ensembles = [
            MemoryEnsemble(), MemoryEnsemble(existsNeedsRead: true),
            MemoryEnsemble(containerCheckInterval: .seconds(1)),
        ]
        for ensemble in ensembles {
            try await ensemble.with { client in
                #expect(client.sessionTimeout == .seconds(600))
                #expect(client.configuration.requestTimeout == .seconds(600))
            }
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
