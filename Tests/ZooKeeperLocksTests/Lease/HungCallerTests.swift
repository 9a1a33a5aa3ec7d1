import Dispatch
import TestSupport
import Testing
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// An actor whose executor can stop running its tasks, as a deadlock would.
private actor Instance {
    final class Executor: SerialExecutor {
        private let queue = DispatchQueue(label: "instance")
        /// The number of jobs that may still start, and those that wait.
        private let state = Locked((allowance: Int.max, waiting: [UnownedJob]()))

        var isHung: Bool { state.withLock { !$0.waiting.isEmpty } }

        func enqueue(_ job: consuming ExecutorJob) {
            let job = UnownedJob(job)
            let mayRun = state.withLock { state in
                state.allowance -= 1
                if state.allowance < 0 { state.waiting.append(job) }
                return state.allowance >= 0
            }
            if mayRun { queue.async { job.runSynchronously(on: self.asUnownedSerialExecutor()) } }
        }

        /// Waits until the jobs that have started have suspended.
        func drain() async { await withCheckedContinuation { continuation in queue.async { continuation.resume() } } }

        func allow(_ count: Int) {
            for job in state.withLock({ exchange(&$0, with: (count, [])).waiting }) { enqueue(ExecutorJob(job)) }
        }
    }

    nonisolated let executor = Executor()
    nonisolated var unownedExecutor: UnownedSerialExecutor { executor.asUnownedSerialExecutor() }

    func call(
        _ recipe: CalledRecipe, on client: ZooKeeperClient, timeout: Duration? = nil, _ body: @Sendable () -> Void
    ) async throws {
        try await recipe.call(on: client, timeout: timeout, body)
    }
}

@Suite(.lightweight, .toleratesSchedulingDelay(upTo: .milliseconds(200))) struct HungCallerTests {
    private static let configuration = ZooKeeperClient.Configuration.quiet("memory:2181", sessionTimeout: .seconds(3))

    /// The number of the client's znodes that hold or await a lock under `path`.
    private func contenders(of client: ZooKeeperClient, under path: NodePath) async throws -> Int {
        var count = try await client.exists(path)?.ephemeralOwner == client.sessionID ? 1 : 0
        for name in try await client.childrenIfExists(path) ?? [] {
            count += try await contenders(of: client, under: path.appending(name))
        }
        return count
    }

    private func expectNoContenders(of client: ZooKeeperClient, _ comment: Comment) async throws {
        do {
            try await waitUntil(within: .seconds(40), every: .milliseconds(200)) {
                try await contenders(of: client, under: NodePath("/r")) == 0
            }
        } catch {
            Issue.record(error, comment)
            throw error
        }
    }

    /// The instance hangs after each number of jobs in turn, which covers every suspension between a call and its body.
    @Test(arguments: CalledRecipe.allCases.filter { $0 != .changePermits && $0 != .changeStripes })
    func grantIsReturnedWhereverItsTaskHangs(recipe: CalledRecipe) async throws {
        let lines = Recorder<String>()
        // More than eight clients at a time can overload a slow process until their leases expire.
        for first in recipe == .job ? [1, 9, 17] : [1] {
            try await withThrowingDiscardingTaskGroup { group in
                for jobs in first..<first + 8 { group.addTask { try await hang(recipe, after: jobs, lines) } }
            }
        }
        try await lines.line(containing: "did not start the work in time")
    }

    @Test func jobThatHangsAfterAConflictingStartKeepsNoLock() async throws {
        try await InterceptedEnsemble(tick: 500).with(Self.configuration) { client, interceptor in
            let (instance, conflicts, reads) = (Instance(), Counter(), Counter())
            defer { instance.executor.allow(.max) }
            // The history is read after the conflict, and again just before the second start.
            interceptor.setRule { request in
                if case .get(let path, _) = request, path.name == JobHistory.nodeName, conflicts.value > 0,
                    reads.add() == 2
                {
                    return .pause
                }
                guard case .commit(let operations) = request, case .set(let path, _, _)? = operations.first else {
                    return .forward
                }
                if path.name == JobHistory.nodeName, conflicts.add() == 1 { return .reject(.badVersion) }
                return .forward
            }
            let call = Task { try await instance.call(.job, on: client) {} }
            defer { call.cancel() }
            try await waitUntil { !interceptor.held.isEmpty }
            await instance.executor.drain()
            instance.executor.allow(0)
            interceptor.resume()
            try await waitUntil { instance.executor.isHung }
            try await expectNoContenders(of: client, "the second start keeps the lock")
        }
    }

    /// Releases the lock once the instance's call is suspended in its queue.
    private func release(_ lease: Lease, to instance: Instance, on client: ZooKeeperClient) async throws {
        try await within(.seconds(30)) { try await waitForChildren(of: lease.path, client, count: 2) }
        await instance.executor.drain()
        await lease.release()
    }

    private func hang(_ recipe: CalledRecipe, after jobs: Int, _ lines: Recorder<String>) async throws {
        try await MemoryEnsemble().with(Self.configuration.logging(to: lines)) { client in
            let (instance, runs) = (Instance(), Counter())
            defer { instance.executor.allow(.max) }
            instance.executor.allow(jobs)
            // A free lease can be granted without any suspension.
            let holder = recipe == .lease ? try await client.lock("/r").acquire() : nil
            let call = Task { try await instance.call(recipe, on: client) { runs.add() } }
            defer { call.cancel() }
            if let holder { try await release(holder, to: instance, on: client) }
            try await waitUntil { instance.executor.isHung || runs.value > 0 }
            guard runs.value == 0 else { return }
            await instance.executor.drain()
            // A job that has recorded its start is a holder, and must then run that attempt.
            let hasStarted = try await recipe == .job ? client.jobControl("/r").status()?.runs.isEmpty == false : false
            if !hasStarted { try await expectNoContenders(of: client, "hung after \(jobs) jobs") }
            instance.executor.allow(.max)
            guard recipe != .job else {
                try await waitUntil { runs.value > 0 }
                return try await waitUntil {
                    try await client.jobControl("/r").status()?.runs.last?.outcome == .succeeded
                }
            }
            try await call.value
            #expect(runs.value <= 1)
            // A lease that has expired runs no body.
            #expect(runs.value > 0, .timing)
        }
    }

    @Test(arguments: [CalledRecipe.lock, .turn, .replacedPermit, .result, .batch])
    func callReturnsOnlyOneGrantHoweverSlowItsActorIs(recipe: CalledRecipe) async throws {
        let lines = Recorder<String>()
        try await MemoryEnsemble().with(Self.configuration.logging(to: lines)) { client in
            let (instance, runs) = (Instance(), Counter())
            defer { instance.executor.allow(.max) }
            instance.executor.allow(0)
            let call = Task { try await instance.call(recipe, on: client) { runs.add() } }
            for grant in 1...2 {
                repeat {
                    instance.executor.allow(1)
                    try await waitUntil { instance.executor.isHung }
                    await instance.executor.drain()
                } while try await contenders(of: client, under: NodePath("/r")) == 0 && runs.value == 0
                if grant == 1 { try await expectNoContenders(of: client, "the first grant remains") }
            }
            try await Task.sleep(for: Self.configuration.sessionTimeout + .seconds(1))
            instance.executor.allow(.max)
            try await call.value
            #expect(lines.all.count { $0.contains("did not start the work") } <= 1 && runs.value == 1)
        }
    }

    @Test(arguments: [nil, Duration.seconds(1)]) func busyServersAfterAGrantAreNoHangButCanTimeOut(timeout: Duration?)
        async throws
    {
        let (lines, end) = (Recorder<String>(), ContinuousClock.now + .seconds(timeout == nil ? 5 : 600))
        try await InterceptedEnsemble(tick: 500).with(Self.configuration.logging(to: lines)) { client, requests in
            let entries = Counter()
            requests.setRule { request in
                if request.entryCount > 0 { entries.add() }
                return entries.value > 0 && request.concernsResult && .now < end
                    ? .reject(.throttled) : .forward
            }
            let result = try await within(.seconds(60)) {
                try? await client.runOnce("/r").value(timeout: timeout) { _ in [1] }
            }
            #expect(result == (timeout == nil ? [1] : nil), .timing)
            #expect(!lines.all.contains { $0.contains("did not start the work") }, .timing)
        }
    }

    /// Forty session timeouts would exceed the limit of `expectNoContenders`.
    @Test(arguments: [CalledRecipe.lock, .turn]) func manyWaitersCostOneSessionTimeoutAndThenWaitAgain(
        recipe: CalledRecipe
    ) async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { other in
            try await ensemble.with(Self.configuration) { client in
                let (instance, runs, lock) = (Instance(), Counter(), try other.lock("/r"))
                defer { instance.executor.allow(.max) }
                let first = try await lock.acquire()
                instance.executor.allow(40)
                let calls = (0..<40).map { _ in Task { try await instance.call(recipe, on: client) { runs.add() } } }
                try await waitForChildren(of: lock.path, other, count: recipe == .lock ? 41 : 2)
                await first.release()
                try await expectNoContenders(of: client, "the waiters remain")
                let second = try await lock.acquire()
                instance.executor.allow(.max)
                try await waitForChildren(of: lock.path, other, count: recipe == .lock ? 41 : 2)
                #expect(runs.value == 0)
                await second.release()
                for call in calls { try await call.value }
                #expect(runs.value == 40)
            }
        }
    }

    /// The second job takes the lease, and the third starts the body.
    @Test(arguments: [1, 2]) func taskThatResumesAfterItsTimeoutFindsTheLockBusy(jobs: Int) async throws {
        try await MemoryEnsemble().with(Self.configuration) { client in
            let (instance, lock) = (Instance(), try client.lock("/r"))
            defer { instance.executor.allow(.max) }
            let first = try await lock.acquire()
            instance.executor.allow(jobs)
            let call = Task {
                try await instance.call(.lock, on: client, timeout: .seconds(2)) { Issue.record("the body ran") }
            }
            try await release(first, to: instance, on: client)
            let second = try await lock.acquire(timeout: .seconds(40))
            instance.executor.allow(.max)
            let error = await #expect(throws: LockError.self) { try await call.value }
            #expect(error?.category == .busy, .timing)
            await second.release()
        }
    }

    @Test func onlyCallsFromBeforeAnUnnoticedReturnGetLessTime() {
        var (grants, now) = (ReturnedGrants(), Uptime.now)
        func limits() -> [Duration?] {
            [now, now + .seconds(1), nil].map { grants.shortLimit(forCallSince: $0, sessionTimeout: .seconds(32)) }
        }
        grants.recordReturn(hadShortLimit: false, at: now)
        #expect(limits() == [.seconds(1), nil, nil])
        grants.recordReturn(hadShortLimit: true, at: now + .seconds(1))
        #expect(limits() == [.milliseconds(500), nil, nil])
        for _ in 0..<2 { grants.recordResumption() }
        #expect(limits() == [nil, nil, nil])
    }

    @Test func progressReportsRestartTheLimitUntilTheyStop() async throws {
        try await InterceptedEnsemble().with { client, _ in
            let lease = try await client.lock("/l", options: .init(maximumHold: .seconds(2))).acquire()
            let batch = try await client.batchClaim("/b", options: .init(maximumHold: .seconds(2))).claim(
                ["a"], upTo: 1)
            let end = ContinuousClock.now + .seconds(5)
            while .now < end {
                lease.reportProgress()
                batch.reportProgress()
                try await Task.sleep(for: .milliseconds(50))
            }
            #expect(lease.isHeld && batch.isHeld, .timing)
            try await client.lock("/l").acquire().release()
            for await _ in batch.events {}
            #expect(lease.currentLoss() == .heldTooLong && batch.lossByNow() == .heldTooLong)
        }
    }

    @Test func freePermitsPassADeadWaiterWithOneListing() async throws {
        let ensemble = InterceptedEnsemble(tick: 1000)
        try await ensemble.with { holder, _ in
            try await ensemble.with { dead, deadRequests in
                try await ensemble.with(Self.configuration) { client, requests in
                    let all = try await holder.semaphore("/s", permits: 5).acquire(permits: 5)
                    let first = Task { try await dead.semaphore("/s", permits: 5).withPermits { _ in } }
                    try await waitForChildren(of: all.path, holder, count: 2)
                    let waiters = (0..<4).map { _ in
                        Task { try await client.semaphore("/s", permits: 5).acquire(timeout: .seconds(10)) }
                    }
                    try await within(.seconds(30)) { try await waitForChildren(of: all.path, holder, count: 6) }
                    let (checks, listings) = (Counter(), Counter())
                    requests.setRule {
                        if case .exists(all.path, _) = $0 { checks.add() }
                        if case .children = $0, checks.value >= 2 { listings.add() }
                        return .forward
                    }
                    try await waitUntil { checks.value >= 4 }
                    #expect(listings.value == 0, .timing("an unchanged queue needs no listing"))
                    deadRequests.setRule { _ in .pause }
                    defer { deadRequests.resume() }
                    await all.release()
                    var leases: [Lease] = []
                    for waiter in waiters { leases.append(try await waiter.value) }
                    #expect(listings.value == 1, .timing)
                    for lease in leases { await lease.release() }
                    first.cancel()
                }
            }
        }
    }
}
