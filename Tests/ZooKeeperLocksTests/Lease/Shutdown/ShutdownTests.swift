import TestSupport
import Testing
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// When a client shuts down, its waiters fail, its holders finish, and the next waiter on another client acquires the
/// lock immediately.
@Suite(.lightweight) struct ShutdownTests {
    /// Expects `wait` to fail because its client is shutting down.
    private func expectClosedError(_ wait: @Sendable () async throws -> Void) async {
        let error = await #expect(throws: LockError.self) { try await wait() }
        if case .session(let cause) = error { #expect(cause.code == .closed) } else { Issue.record("\(error as Any)") }
    }

    private func beginShutdown(of client: ZooKeeperClient) async throws -> Task<Void, Never> {
        let shutdown = Task { await client.shutDown() }
        try await waitUntil { client.keeper.currentSession?.isShuttingDown != false }
        return shutdown
    }

    @Test func shutdownFailsWaitersAndLetsTheHolderFinish() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { other in
            let client = try await ensemble.connect()
            let (begun, mayContinue) = (Promise<Void>(), Promise<Void>())
            let lock = try client.lock("/lock")
            let holder = Task {
                try await lock.withLock { lease in
                    begun.resolve(())
                    await mayContinue.value()
                    try await lease.proveHeld()
                    try await client.create(NodePath("/done"))
                }
            }
            await begun.value()
            let waiting = (0..<3).map { _ in Task { _ = try await lock.acquire() } }
            try await waitForChildren(of: lock.path, other, count: 4)
            let next = Task { try await other.lock("/lock").acquire() }
            try await waitForChildren(of: lock.path, other, count: 5)
            let shutdown = try await beginShutdown(of: client)
            for task in waiting { await expectClosedError { try await task.value } }
            await expectClosedError { _ = try await client.lock("/free").acquire() }
            #expect(client.state == .connected)
            mayContinue.resolve(())
            try await holder.value
            await shutdown.value
            #expect(client.state == .closed)
            #expect(try await other.exists(NodePath("/done")) != nil)
            await (try await next.value).release()
        }
    }

    @Test func shutdownFailsTheWaitersOfEveryRecipe() async throws {
        try await MemoryEnsemble().with { client in
            let held = try await client.lock("/lock").acquire()
            let permit = try await client.semaphore("/permits", permits: 1).acquire()
            var options = DistributedLock.Options()
            options.fairness = .perProcess(maxConsecutive: 10)
            let shared = try client.lock("/shared", options: options)
            let turn = try await shared.acquire()
            let waits: [@Sendable () async throws -> Void] = [
                { _ = try await client.readWriteLock("/lock").readLock.acquire() },
                { _ = try await client.semaphore("/permits", permits: 1).acquire() },
                { _ = try await client.multiLock(["/other", "/lock"]).acquire() },
                { _ = try await client.election("/lock").campaign() },
                { _ = try await shared.acquire() },
            ]
            let waiting = waits.map { wait in Task { try await wait() } }
            try await waitForChildren(of: NodePath("/lock"), client, count: 4)
            try await waitForChildren(of: NodePath("/permits"), client, count: 2)
            let shutdown = try await beginShutdown(of: client)
            for task in waiting { await expectClosedError { try await task.value } }
            await expectClosedError { _ = try await client.batchClaim("/rows").claim(["1"], upTo: 1) }
            // The current turn continues, but no further turn starts.
            await expectClosedError { _ = try await within(.seconds(20)) { try await shared.acquire() } }
            await expectClosedError { _ = try await shared.tryAcquire() }
            try held.checkHeld()
            try turn.checkHeld()
            await turn.release()
            await permit.release()
            #expect(client.state == .connected)
            await held.release()
            await shutdown.value
            #expect(client.state == .closed)
        }
    }

    /// A contender that entered the queue could be granted the lock before it notices the shutdown.
    @Test func acquireAfterShutdownBeginsCreatesNoZnode() async throws {
        try await MemoryEnsemble().with { client in
            let held = try await client.lock("/lock").acquire()
            let queue = try await client.exists(NodePath("/lock"))
            let shutdown = try await beginShutdown(of: client)
            await expectClosedError { _ = try await client.lock("/lock").acquire() }
            await expectClosedError { _ = try await client.semaphore("/lock", permits: 2).acquire() }
            await expectClosedError { _ = try await client.multiLock(["/lock", "/other"]).acquire() }
            #expect(try await client.exists(NodePath("/lock")) == queue)
            await held.release()
            await shutdown.value
        }
    }

    /// The claim's request is in flight when the shutdown begins.
    @Test func batchClaimedDuringShutdownIsReleased() async throws {
        let ensemble = InterceptedEnsemble()
        try await ensemble.with { client, interceptor in
            let held = try await client.batchClaim("/rows").claim(["0"], upTo: 1)
            interceptor.setRule { _ in .pause }
            let claim = Task {
                await (try await client.batchClaim("/rows").claim(["1"], upTo: 1, timeout: .seconds(600))).release()
            }
            try await waitUntil {
                interceptor.held.flatMap(\.operations).contains { if case .create = $0 { true } else { false } }
            }
            let shutdown = try await beginShutdown(of: client)
            interceptor.resume()
            await expectClosedError { try await claim.value }
            try await ensemble.with { other, _ in
                let next = try await other.batchClaim("/rows").claim(["1"], upTo: 1)
                #expect(next.items.map(\.attempt) == [1])
                await next.release()
            }
            await held.release()
            await shutdown.value
        }
    }

    @Test func shutdownWaitsForAHeldBatch() async throws {
        try await MemoryEnsemble().with { client in
            let batch = try await client.batchClaim("/rows").claim(["1", "2"], upTo: 2)
            let shutdown = try await beginShutdown(of: client)
            await expectClosedError { _ = try await client.lock("/lock").acquire() }
            try batch.checkHeld("1")
            await batch.release("1")
            try batch.checkHeld("2")
            await batch.release("2")
            await shutdown.value
        }
    }

    /// The batch has more items than are released in one step. An item that is not released cleanly counts as another
    /// attempt.
    @Test func shutdownWaitsUntilALargeBatchIsFullyReleased() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { other in
            let client = try await ensemble.connect()
            let items = (0..<300).map { "row-\($0)" }
            let batch = try await client.batchClaim("/rows").claim(items, upTo: items.count)
            #expect(batch.count == items.count)
            let shutdown = try await beginShutdown(of: client)
            await batch.release()
            await shutdown.value
            let left = try await other.batchClaim("/rows").entries()
            #expect(left.isEmpty)
        }
    }

    @Test(.toleratesSchedulingDelay(upTo: .milliseconds(500))) func shutdownWaitsForALongRunningCleanup() async throws {
        let client = try await MemoryEnsemble().connect()
        let session = try #require(client.keeper.currentSession)
        let (cleaner, _) = session.observe(delaysShutdown: true) { _ in }
        let endCleanup = session.delayShutdownForCleanup(recordsWork: false)
        let shutdown = try await beginShutdown(of: client)
        let begun = ContinuousClock.now
        // The shutdown stops waiting if no write succeeds for a second.
        await #expect(throws: Never.self, .timing) {
            while .now - begun < .seconds(3.5) {
                try await client.setOrCreate(NodePath("/log"), data: Array("\(ContinuousClock.now - begun)".utf8))
                try await Task.sleep(for: .milliseconds(100))
            }
        }
        #expect(client.state == .connected, .timing)
        endCleanup()
        session.removeObserver(cleaner)
        await shutdown.value
        #expect(client.state == .closed)
    }

    @Test func shutdownMakesLeadersResign() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { other in
            let client = try await ensemble.connect()
            let leads = Promise<Void>()
            let service = Task {
                try await client.election("/election").run { _ in
                    leads.resolve(())
                    try await Task.sleep(for: .seconds(600))
                }
            }
            await leads.value()
            let candidate = Task {
                try await client.election("/election").run { _ in
                    Issue.record("the candidate became leader during the shutdown")
                }
            }
            let next = Task { try await other.election("/election").campaign() }
            try await waitForChildren(of: NodePath("/election"), other, count: 3)
            await client.shutDown()
            try await service.value
            try await candidate.value
            await (try await next.value).resign()
        }
    }

    @Test func shutdownDoesNotWaitForAReleaseWhileDisconnected() async throws {
        let ensemble = MemoryEnsemble()
        let client = try await ensemble.connect()
        let lease = try await client.lock("/lock").acquire()
        try await ensemble.disconnect(client)
        let release = Task { await lease.release() }
        try await within(.seconds(30)) { await client.shutDown() }
        await release.value
    }

    @Test func concurrentShutdownsAllWaitForTheHolders() async throws {
        let client = try await MemoryEnsemble().connect()
        let lease = try await client.lock("/lock").acquire()
        let (first, second) = (try await beginShutdown(of: client), try await beginShutdown(of: client))
        for _ in 0..<50 { try await lease.proveHeld() }
        await lease.release()
        await first.value
        await second.value
        let idle = try await MemoryEnsemble().connect()
        async let one: Void = idle.shutDown()
        async let other: Void = idle.shutDown()
        _ = await (one, other)
        #expect(idle.state == .closed)
    }

    @Test func cancelledShutdownReportsTheLossAndClosesAfterTheRelease() async throws {
        let client = try await MemoryEnsemble().connect()
        let lease = try await client.lock("/lock").acquire()
        let shutdown = try await beginShutdown(of: client)
        await expectClosedError { _ = try await client.lock("/lock").acquire() }
        #expect(lease.isHeld)
        shutdown.cancel()
        #expect(await first(of: lease.events) { _ in true } == .lost(.clientClosed))
        await lease.release()
        await shutdown.value
        #expect(client.state == .closed)
        #expect(!lease.isHeld)
    }

    @Test func aClientRunsUntilItsTaskIsCancelled() async throws {
        let client = try await MemoryEnsemble().connect()
        let running = Task { await client.run() }
        try await client.create(NodePath("/there"))
        running.cancel()
        await running.value
        #expect(client.state == .closed)
        await client.run()
    }
}
