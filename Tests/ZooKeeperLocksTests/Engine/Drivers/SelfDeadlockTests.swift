import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// A body that requests a lock that it already holds gets an error instead of waiting indefinitely.
@Suite(.lightweight) struct SelfDeadlockTests {
    /// The read-write lock rejects every nested request, including those with a timeout or from unstructured tasks.
    private static let waitingRecipes = HoldingRecipe.allCases.filter { $0 != .writeLock }

    private struct Finished: Error {}

    private func expectDeadlock(_ call: () async throws -> Void) async {
        let error = await #expect(throws: LockError.self) { try await call() }
        if case .wouldDeadlock? = error { return }
        Issue.record("expected wouldDeadlock, got \(error as Any)")
    }

    @Test(arguments: HoldingRecipe.allCases)
    func nestedUnboundedWaitThrowsInTheBodysOwnTask(_ recipe: HoldingRecipe) async throws {
        try await MemoryEnsemble().with { client in
            // The outer call is made inside a task group, where Swift treats task-local bindings specially.
            try await withThrowingTaskGroup(of: Void.self) { _ in
                try await recipe.run(on: client) { lease in
                    await expectDeadlock { try await recipe.run(on: client) { _ in } }
                    try await client.lock("/unrelated").withLock { _ in
                        await expectDeadlock { try await recipe.run(on: client) { _ in } }
                    }
                    try lease.checkHeld()
                }
            }
        }
    }

    @Test(arguments: waitingRecipes, [false, true])
    func childTaskAcquiresTheLockAfterTheBodyReleasesIt(_ recipe: HoldingRecipe, isInOtherBody: Bool) async throws {
        let client = try await MemoryEnsemble().connect()
        await #expect(throws: Finished.self) {
            try await recipe.run(on: client) { lease in
                @Sendable func requeue() async throws {
                    try await recipe.run(on: client) { #expect($0.fencingToken > lease.fencingToken) }
                }
                try await withThrowingTaskGroup { group in
                    group.addTask {
                        guard isInOtherBody else { return try await requeue() }
                        try await client.lock("/unrelated").withLock { _ in try await requeue() }
                    }
                    group.addTask {
                        try await recipe.waitForOneWaiter(on: client)
                        await lease.release()
                    }
                    for try await _ in group {}
                }
                // The lease is released, so a `RunOnce` must not try to store a result.
                throw Finished()
            }
        }
        await client.close()
    }

    @Test(arguments: waitingRecipes)
    func childTaskThatWaitsForItsBodyLogsAWarningAndCanBeCancelled(_ recipe: HoldingRecipe) async throws {
        let lines = Recorder<String>()
        try await MemoryEnsemble().with(MemoryEnsemble.testConfiguration.logging(to: lines)) { client in
            try await recipe.run(on: client) { lease in
                try await withThrowingTaskGroup { group in
                    group.addTask { try await recipe.run(on: client) { _ in } }
                    group.addTask { try await lines.line(containing: "they are deadlocked") }
                    try await group.next()
                    group.cancelAll()
                }
                try lease.checkHeld()
            }
        }
    }

    /// The check for a deadlock runs after a request from the body's own task would have thrown.
    @Test func childTaskWaitsBehindAWaiterThatNeedsTheOuterPermit() async throws {
        let lines = Recorder<String>()
        try await MemoryEnsemble().with(MemoryEnsemble.testConfiguration.logging(to: lines)) { client in
            let semaphore = try client.semaphore("/permits", permits: 2)
            try await semaphore.withPermits { lease in
                let waiter = Task.detached { try await semaphore.withPermits(2) { _ in } }
                try await waitForChildren(of: semaphore.path, client, count: 2)
                try await withThrowingTaskGroup { group in
                    group.addTask {
                        try await NestedWait.$checkDelay.withValue(.seconds(3)) {
                            try await semaphore.withPermits { _ in }
                        }
                    }
                    group.addTask {
                        try await lines.line(containing: "a task is deadlocked")
                        await lease.release()
                    }
                    for try await _ in group {}
                }
                try await waiter.value
            }
        }
    }

    @Test(arguments: waitingRecipes)
    func nestedWaitWithATimeoutTimesOutAndNamesTheCause(_ recipe: HoldingRecipe) async throws {
        let lines = Recorder<String>()
        try await MemoryEnsemble().with(MemoryEnsemble.testConfiguration.logging(to: lines)) { client in
            try await recipe.run(on: client) { _ in
                for timeout in [Duration.zero, .seconds(1)] {
                    let error = await #expect(throws: LockError.self) {
                        try await recipe.run(on: client, timeout: timeout) { _ in }
                    }
                    guard case .timedOut? = error else { throw error ?? CancellationError() }
                    #expect("\(error as Any)".contains("the calling task itself holds") == (timeout > .zero))
                }
            }
        }
        try await lines.line(containing: "the calling task already holds the lock")
    }

    @Test(arguments: waitingRecipes.filter { $0 != .runOnce })
    func unstructuredTaskAcquiresTheLockAfterTheBody(_ recipe: HoldingRecipe) async throws {
        try await MemoryEnsemble().with { client in
            let order = Recorder<String>()
            var later: Task<Void, any Error>?
            try await recipe.run(on: client) { _ in
                later = Task {
                    async let child: Void = recipe.run(on: client) { _ in order.append("task") }
                    try await child
                }
                if recipe != .turn { try await waitForChildren(of: recipe.queue(), client, count: 2) }
                order.append("body")
            }
            try await later?.value
            #expect(order.all == ["body", "task"])
        }
    }

    @Test func unstructuredTaskThatWaitsLongForItsParentBodyLogsAWarning() async throws {
        let lines = Recorder<String>()
        try await MemoryEnsemble().with(MemoryEnsemble.testConfiguration.logging(to: lines)) { client in
            let lock = try client.lock("/lock")
            let later = try await lock.withLock { _ in
                let later = Task { try await lock.withLock { _ in } }
                try await lines.line(containing: "they are deadlocked")
                return later
            }
            try await later.value
        }
    }

    @Test func differentRecipesOnOnePathAreDetected() async throws {
        try await MemoryEnsemble().with { client in
            try await client.multiLock(["/a", "/b"]).withLocks { _ in
                await expectDeadlock { try await client.lock("/b").withLock { _ in } }
                await expectDeadlock { _ = try await client.readWriteLock("/b").readLock.acquire() }
                await expectDeadlock { try await client.multiLock(["/c", "/b"]).withLocks { _ in } }
                let lease = try await client.lock("/b").tryAcquire()
                #expect(lease == nil)
            }
            try await client.readWriteLock("/a").readLock.withLock { _ in
                await expectDeadlock { try await client.lock("/a").withLock { _ in } }
            }
            try await client.semaphore("/permits", permits: 3).withPermits { _ in
                await expectDeadlock { try await client.changePermits(of: "/permits", to: 5) }
            }
            try await client.stripedLock("/keys", stripes: 2).withLock("key") { _ in
                await expectDeadlock { try await client.changeStripes(of: "/keys", to: 4) }
            }
        }
    }

    @Test func lockCanBeAcquiredAgainAfterTheBodyReleasedIt() async throws {
        try await MemoryEnsemble().with { client in
            let lock = try client.lock("/lock")
            try await lock.withLock { lease in
                await lease.release()
                try await lock.withLock { #expect($0.fencingToken > lease.fencingToken) }
            }
        }
    }

    @Test func nestedPermitsAreGrantedUntilTheTaskWouldNeedItsOwn() async throws {
        try await MemoryEnsemble().with { client in
            let semaphore = try client.semaphore("/permits", permits: 3)
            try await semaphore.withPermits { _ in
                try await semaphore.withPermits(2) { _ in
                    await expectDeadlock { try await semaphore.withPermits { _ in } }
                }
            }
        }
    }

    @Test func nestedPermitBehindAWaiterThatNeedsTheOuterPermitThrows() async throws {
        try await MemoryEnsemble().with { client in
            let semaphore = try client.semaphore("/permits", permits: 2)
            let waiter = try await semaphore.withPermits { _ in
                let waiter = Task.detached { try await semaphore.withPermits(2) { _ in } }
                try await waitForChildren(of: semaphore.path, client, count: 2)
                await expectDeadlock { try await semaphore.withPermits { _ in } }
                return waiter
            }
            try await waiter.value
        }
    }

    @Test(arguments: [false, true])
    func shutDownInsideABodyReturnsAndClosesTheClientAfterTheBody(isInChildTask: Bool) async throws {
        let client = try await MemoryEnsemble().connect()
        try await client.lock("/lock").withLock { lease in
            if isInChildTask {
                try await within(.seconds(30)) { await client.shutDown() }
            } else {
                await client.shutDown()
            }
            try await lease.proveHeld()
        }
        #expect(await first(of: client.states) { $0 == .closed } != nil)
    }
}
