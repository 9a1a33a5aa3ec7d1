#if ServiceLifecycleSupport
import ServiceLifecycle
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

@Suite(.lightweight) struct ServiceOrderTests {
    private struct Idle: Service {
        var onStart: Promise<Void>?

        func run() async throws {
            onStart?.resolve(())
            try await gracefulShutdown()
        }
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

    @Test(arguments: [false, true], [false, true])
    func serviceOutsideTheGroupOfItsClientReturns(isJob: Bool, hasOwnGroup: Bool) async throws {
        let configuration = MemoryEnsemble.testConfiguration.with(sessionTimeout: .seconds(hasOwnGroup ? 2 : 600))
        let (client, started) = (try await MemoryEnsemble().connect(configuration), Promise<Void>())
        let job = try client.schedule("/job", every: .seconds(1)).service { _, _ in started.resolve(()) }
        let leader = try client.election("/leader").service {
            started.resolve(())
            return Idle()
        }
        let service: any Service = isJob ? job : leader
        let own = ServiceGroup(
            configuration: .init(
                services: [.init(service: service, successTerminationBehavior: .ignore)], logger: configuration.logger))
        let isRunning = Promise<Void>()
        let group = ServiceGroup(services: [client, Idle(onStart: isRunning)], logger: configuration.logger)
        try await within(.seconds(60)) {
            async let outside: Void = hasOwnGroup ? own.run() : service.run()
            async let inside: Void = group.run()
            await started.value()
            await isRunning.value()
            await group.triggerGracefulShutdown()
            _ = try await (inside, outside)
        }
    }
}
#endif
