#if ServiceLifecycleSupport
import ServiceLifecycle
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

@Suite(.lightweight) struct JobServiceTests {
    @Test func shutdownDoesNotWaitForAnUnansweredRead() async throws {
        try await InterceptedEnsemble().with { client, interceptor in
            interceptor.setRule { _ in .pause }
            let service = try client.schedule("/job", every: .seconds(60)).service { _, _ in }
            let group = ServiceGroup(services: [service], logger: client.configuration.logger)
            let deadline = ContinuousClock.now + client.configuration.requestTimeout
            async let run: Void = group.run()
            try await waitUntil { !interceptor.held.isEmpty }
            await group.triggerGracefulShutdown()
            try await run
            #expect(ContinuousClock.now < deadline)
            interceptor.resume()
        }
    }
}
#endif
