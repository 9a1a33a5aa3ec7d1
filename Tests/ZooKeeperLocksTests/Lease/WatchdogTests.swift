import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Tests the calls of `withWatchdog` that end without a kill. `WatchdogProcessTests` has the others.
@Suite(.lightweight) struct WatchdogTests {
    private struct Failure: Error {}

    private func withClient(_ body: (ZooKeeperClient) async throws -> Void) async throws {
        let client = try await MemoryEnsemble().connect()
        try await body(client)
        await client.close()
    }

    #if !os(Linux)
    @Test func closureDoesNotRunOnOtherSystems() async throws {
        try await withClient { client in
            let error = await #expect(throws: LockError.self) {
                try await client.lock("/resource").withLock { lease in
                    try lease.withWatchdog { _ = Issue.record("the closure ran unprotected") }
                }
            }
            #expect(error?.category == .misconfigured)
        }
    }
    #else
    @Test(arguments: HoldingRecipe.allCases) func closureReturnsOrThrowsInEveryRecipe(_ recipe: HoldingRecipe)
        async throws
    {
        try await withClient { client in
            try await recipe.run(on: client) { lease in
                let plain = try lease.withWatchdog { try lease.withWatchdog { 1 } }
                let suspending = try await lease.withWatchdog { await Task { 2 }.value }
                #expect([plain, suspending] == [1, 2])
                #expect(throws: Failure.self) { try lease.withWatchdog { throw Failure() } }
                await #expect(throws: Failure.self) {
                    try await lease.withWatchdog { try await Task { throw Failure() }.value }
                }
            }
        }
    }

    @Test func closureCanAddTasksToAnEnclosingGroup() async throws {
        try await withClient { client in
            let sum = try await client.lock("/resource").withLock { lease in
                try await withThrowingTaskGroup(of: Int.self) { group in
                    try lease.withWatchdog { group.addTask { try await client.lock("/a").withLock { _ in 1 } } }
                    try await lease.withWatchdog {
                        await Task.yield()
                        group.addTask { try await client.lock("/b").withLock { _ in 2 } }
                    }
                    return try await group.reduce(0, +)
                }
            }
            #expect(sum == 3)
        }
    }

    /// A suspension before or after the closure would let a busy executor delay the end of the watchdog.
    @Test func closureThatDoesNotSuspendDoesNotLeaveItsActor() async throws {
        actor Worker {
            private var hasInterleaved = false

            func isInterrupted(under lease: Lease) async throws -> Bool {
                Task { hasInterleaved = true }
                try await lease.withWatchdog { () async in assertIsolated() }
                return hasInterleaved
            }
        }
        try await withClient { client in
            try await client.lock("/resource").withLock { lease in
                let isInterrupted = try await Worker().isInterrupted(under: lease)
                #expect(!isInterrupted)
            }
        }
    }

    /// Starts a task, and returns it once its watchdog's closure is running.
    private func startClosure(under lease: Lease, _ work: @escaping @Sendable () async -> Void) async
        -> Task<Void, any Error>
    {
        let hasBegun = Promise<Void>()
        let task = Task.detached {
            defer { hasBegun.resolve(()) }
            try await lease.withWatchdog {
                hasBegun.resolve(())
                await work()
            }
        }
        await hasBegun.value()
        return task
    }

    @Test(arguments: HoldingRecipe.allCases) func lockIsKeptUntilTheLastClosureHasEnded(_ recipe: HoldingRecipe)
        async throws
    {
        try await withClient { client in
            let ends = [Promise<Void>(), Promise<Void>()]
            var closures: [Task<Void, any Error>] = []
            try await recipe.run(on: client) { lease in
                for end in ends { closures.append(await startClosure(under: lease) { await end.value() }) }
            }
            for (end, closure) in zip(ends, closures) {
                #expect(try await client.queue(of: recipe.queue()).entries.count == 1)
                end.resolve(())
                try await closure.value
            }
            try await waitUntil { try await client.queue(of: recipe.queue()).entries.isEmpty }
        }
    }

    @Test func lastAsyncClosureWaitsForTheRelease() async throws {
        try await InterceptedEnsemble().with { client, link in
            let mayEnd = Promise<Void>()
            let closure = try await client.lock("/resource").withLock { lease in
                await startClosure(under: lease) { await mayEnd.value() }
            }
            link.setRule { _ in .pause }
            let start = ContinuousClock.now
            mayEnd.resolve(())
            try await closure.value
            // Without a response, a release waits for about a second.
            #expect(.now - start > .milliseconds(500))
        }
    }

    /// A closure whose last statement resumes the body ends just after that body.
    @Test(arguments: [DistributedLock.Fairness.strict, .perProcess(maxConsecutive: 4)], [false, true])
    func callWaitsBrieflyForAClosureThatIsAboutToEnd(fairness: DistributedLock.Fairness, releasesInBackground: Bool)
        async throws
    {
        try await withClient { client in
            var options = DistributedLock.Options()
            options.fairness = fairness
            if releasesInBackground { options.release = .background }
            let lock = try client.lock("/resource", options: options)
            for _ in 0..<20 {
                let (closure, bodyEnd) = try await lock.withLock { lease in
                    let closure = await startClosure(under: lease) { [events = lease.events] in
                        for await _ in events {}
                        await waitForTimers(dueWithin: .milliseconds(5))
                    }
                    return (closure, ContinuousClock.now)
                }
                let hasWaitedInVain = .now - bodyEnd >= .milliseconds(100)
                let isFree = try await lock.withLockIfAvailable { _ in true } ?? false
                #expect(isFree || hasWaitedInVain)
                try await closure.value
            }
        }
    }

    /// The multi-lock keeps its second znode after the loss, as any lock does after `maximumHold`.
    @Test func callWaitsBrieflyForAClosureAfterALoss() async throws {
        try await withClient { client in
            let locks = try client.multiLock(["/first", "/second"])
            for _ in 0..<20 {
                var closure: Task<Void, any Error>?
                var bodyEnd = ContinuousClock.now
                let error = await #expect(throws: LockError.self) {
                    try await locks.withLock { lease in
                        let hasEnded = Promise<Void>()
                        defer { hasEnded.resolve(()) }
                        closure = await startClosure(under: lease) {
                            await hasEnded.value()
                            await waitForTimers(dueWithin: .milliseconds(2))
                        }
                        let events = lease.events
                        try await client.delete(lease.node)
                        try? await lease.proveHeld()
                        for await _ in events {}
                        bodyEnd = .now
                    }
                }
                let hasWaitedInVain = .now - bodyEnd >= .milliseconds(10)
                let isFree = try await locks.withLockIfAvailable { _ in true } ?? false
                #expect(error?.category == .lost)
                #expect(isFree || hasWaitedInVain)
                try await closure?.value
            }
        }
    }

    /// The caller may have to stop the closure before the process is killed.
    @Test(.toleratesSchedulingDelay(upTo: .milliseconds(20))) func lossShortensTheWaitForAClosure() async throws {
        try await withClient { client in
            var waits: [Duration] = []
            for _ in 0..<20 {
                let mayEnd = Promise<Void>()
                let (closure, bodyEnd) = try await client.lock("/resource").withLock { lease in
                    let closure = await startClosure(under: lease) { [events = lease.events] in
                        for await _ in events {}
                        try? await client.delete(lease.node)
                        await mayEnd.value()
                    }
                    return (closure, ContinuousClock.now)
                }
                waits.append(.now - bodyEnd)
                mayEnd.resolve(())
                try await closure.value
            }
            #expect(waits.contains { $0 < .milliseconds(100) }, .timing("\(waits)"))
        }
    }

    @Test func closureSeesTheEndOfItsBody() async throws {
        try await withClient { client in
            let closure = try await client.lock("/resource").withLock { lease in
                await startClosure(under: lease) { [events = lease.events] in
                    for await _ in events {}
                    for await _ in lease.events {}
                    #expect(throws: LockError.released(lease.path)) { try lease.checkHeld() }
                    #expect(throws: LockError.released(lease.path)) { try lease.withWatchdog {} }
                }
            }
            try await closure.value
            try await waitForChildren(of: NodePath("/resource"), client, count: 0)
        }
    }

    @Test func endedWatchdogDoesNotKeepADroppedLeaseFromBeingReleased() async throws {
        try await withClient { client in
            try await client.lock("/resource").acquire().withWatchdog {}
            try await waitForChildren(of: NodePath("/resource"), client, count: 0)
            #expect(try await client.queue(of: "/resource").entries.isEmpty)
        }
    }
    #endif

    @Test func closureDoesNotRunUnderALostLease() async throws {
        try await withClient { client in
            let lease = try await client.lock("/resource").acquire()
            await client.close()
            #expect(throws: LockError.lost(lease.path, .clientClosed, token: lease.fencingToken)) {
                try lease.withWatchdog { _ = Issue.record("the closure ran without the lock") }
            }
        }
    }
}
