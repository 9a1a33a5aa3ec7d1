#if ServiceLifecycleSupport
import ServiceLifecycle
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

@Suite(.lightweight) struct ServiceOrderTests {
    private struct Idle: Service {
        func run() async throws { try await gracefulShutdown() }
    }

    @Test(arguments: [false, true]) func groupThatListsTheClientLastLetsItsHoldersFinish(isJob: Bool) async throws {
        let (client, started) = (try await MemoryEnsemble().connect(), Promise<Void>())
        let job = try client.schedule("/job", every: .seconds(1)).service { _, _ in started.resolve(()) }
        let leader = try client.election("/leader").service {
            started.resolve(())
            return Idle()
        }
        let lease = try await client.lock("/order").acquire()
        let group = ServiceGroup(services: [isJob ? job : leader, client], logger: client.configuration.logger)
        let run = Task { try await group.run() }
        await started.value()
        await group.triggerGracefulShutdown()
        await client.shutdownBegan.value()
        // This work outlasts the other service's reaction to the shutdown.
        for _ in 0..<200 { try await lease.proveHeld() }
        await lease.release()
        try await run.value
    }
}
#endif
