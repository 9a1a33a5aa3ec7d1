import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

#if ServiceLifecycleSupport
import ServiceLifecycleTestKit
#endif

/// A body can stop its own client and await that call. The client closes only after the body has ended.
@Suite(.lightweight) struct RunInsideBodyTests {
    enum Runner: CaseIterable {
        case childTask, unstructuredTask, taskOutsideTheBody
    }

    @Test(arguments: Runner.allCases)
    func cancelledRunReturnsWhileTheBodyKeepsItsZnode(_ runner: Runner) async throws {
        let client = try await MemoryEnsemble().connect()
        var outside: Task<Void, Never>?
        if runner == .taskOutsideTheBody { outside = await startedTask { await client.run() } }
        try await expectStop(of: client) { [outside] in
            guard runner == .childTask else {
                let task = outside ?? Task { await client.run() }
                task.cancel()
                return await task.value
            }
            await withDiscardingTaskGroup { group in
                group.addTask { await client.run() }
                group.cancelAll()
            }
        }
    }

    @Test func cancelledShutDownInAnUnstructuredTaskReturnsWhileTheBodyKeepsItsZnode() async throws {
        let client = try await MemoryEnsemble().connect()
        try await expectStop(of: client) {
            let task = Task { await client.shutDown() }
            task.cancel()
            await task.value
        }
    }

    /// Returns once `operation` has reached its first suspension, because both tasks run on the main actor.
    @MainActor private func startedTask(_ operation: @escaping @MainActor () async -> Void) async -> Task<Void, Never> {
        let task = Task { await operation() }
        await Task {}.value
        return task
    }

    private func expectStop(of client: ZooKeeperClient, _ stop: () async -> Void) async throws {
        let error = await #expect(throws: LockError.self) {
            try await client.lock("/lock").withLock { lease in
                await stop()
                // The body is cancelled, so it makes the request in another task.
                let stat = try await Task { try await client.exists(lease.node) }.value
                #expect(stat != nil)
            }
        }
        guard case .lost(_, .clientClosed, _)? = error else { throw error ?? CancellationError() }
        #expect(await first(of: client.states) { $0 == .closed } != nil)
    }

    #if ServiceLifecycleSupport
    @Test func gracefulShutdownOfRunLetsTheEnclosingBodyFinish() async throws {
        let client = try await MemoryEnsemble().connect()
        try await client.lock("/lock").withLock { lease in
            try await within(.seconds(30)) {
                await testGracefulShutdown { trigger in
                    async let running: Void = client.run()
                    trigger.triggerGracefulShutdown()
                    await running
                }
            }
            try await lease.proveHeld()
        }
        #expect(await first(of: client.states) { $0 == .closed } != nil)
    }
    #endif
}
