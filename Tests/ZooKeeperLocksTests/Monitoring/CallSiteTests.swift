import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

#if ServiceLifecycleSupport
import ServiceLifecycle
#endif

@Suite(.lightweight) struct CallSiteTests {
    private let lines = Recorder<String>()

    @Test(arguments: [true, false]) func warningHasOnlyALocationInTheApplication(passesLocation: Bool) async throws {
        try await MemoryEnsemble().with(MemoryEnsemble.testConfiguration.logging(to: lines)) { client in
            let lock = try client.lock("/lock")
            // The protocol's requirement cannot receive its caller's location.
            let requirement = lock.acquireLease(timeout:)
            _ = try await passesLocation ? lock.acquire() : requirement(nil)
            let line = try await lines.line(containing: "dropped without release()")
            #expect(line.contains("zookeeper.lock.acquired") == passesLocation)
            #expect(line.contains(#fileID) == passesLocation)
        }
    }

    #if ServiceLifecycleSupport
    private struct Leader: Service {
        let work: @Sendable () async throws -> Void

        func run() async throws { try await work() }
    }

    @Test func messageAboutAnElectedServiceHasNoLocation() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with(MemoryEnsemble.testConfiguration.logging(to: lines)) { client in
            let mayEnd = Promise<Void>()
            let service = try client.election("/leader").service {
                Leader {
                    try await ensemble.disconnect(client)
                    try client.expireLease()
                    await mayEnd.value()
                }
            }
            let instance = Task { try await service.run() }
            let line = try await lines.line(containing: "still running after its lease expired")
            #expect(!line.contains("zookeeper.lock.acquired"))
            instance.cancel()
            mayEnd.resolve(())
            _ = await instance.result
        }
    }
    #endif
}
