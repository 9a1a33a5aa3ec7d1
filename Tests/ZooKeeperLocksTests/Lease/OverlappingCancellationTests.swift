import Dispatch
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// The runtime holds a task's status lock while it runs that task's cancellation handlers. If a handler needs the lock
/// of the task that has called `cancel()`, two cancellations can wait for each other.
@Suite(.lightweight) struct OverlappingCancellationTests {
    struct Method: Sendable, CustomTestStringConvertible {
        typealias Work = @Sendable () async -> Void

        let testDescription: String
        let call: @Sendable (ZooKeeperClient, String, @escaping Work) async throws -> Void

        init(_ name: String, call: @escaping @Sendable (ZooKeeperClient, String, @escaping Work) async throws -> Void) {
            testDescription = name
            self.call = call
        }
    }

    static let methods: [Method] = [
        Method("lock") { client, path, work in try await client.lock(path).withLock { _ in await work() } },
        Method("available lock") { client, path, work in
            try await client.lock(path).withLockIfAvailable { _ in await work() }
        },
        Method("turn") { client, path, work in
            let lock = try client.lock(path, options: .init(fairness: .perProcess(maxConsecutive: 2)))
            try await lock.withLock { _ in await work() }
        },
        Method("joined call") { client, path, work in
            let lock = try client.lock(path, options: .init(isReentrant: true))
            try await lock.withLock { _ in try await lock.withLock { _ in await work() } }
        },
        Method("reader") { client, path, work in
            try await client.readWriteLock(path).readLock.withLock { _ in await work() }
        },
        Method("writer") { client, path, work in
            try await client.readWriteLock(path).writeLock.withLock { _ in await work() }
        },
        Method("permits") { client, path, work in
            try await client.semaphore(path, permits: 2).withPermits { _ in await work() }
        },
        Method("multi-lock") { client, path, work in
            try await client.multiLock([path + "/a", path + "/b"]).withLocks { _ in await work() }
        },
        Method("key") { client, path, work in try await client.keyedLock(path).withLock("a") { _ in await work() } },
        Method("keys") { client, path, work in
            try await client.keyedLock(path).withLocks(["a", "b"]) { _ in await work() }
        },
        Method("stripe") { client, path, work in
            try await client.stripedLock(path, stripes: 4).withLock("a") { _ in await work() }
        },
        Method("stripes") { client, path, work in
            try await client.stripedLock(path, stripes: 4).withLocks(["a", "b"]) { _ in await work() }
        },
        Method("lease") { client, path, work in
            try await client.lock(path).acquire().runAndRelease { _ in await work() }
        },
        Method("leadership") { client, path, work in
            try await client.election(path).withLeadership { _ in await work() }
        },
        Method("election") { client, path, work in try await client.election(path).run { _ in await work() } },
        Method("batch") { client, path, work in
            try await client.batchClaim(path).withBatch(of: ["a"], upTo: 1) { _ in await work() }
        },
        Method("claimed batch") { client, path, work in
            try await client.batchClaim(path).claim(["a"], upTo: 1).runAndRelease { _ in await work() }
        },
        Method("result") { client, path, work in
            try await client.runOnce(path, options: .init(cancelsWithCaller: true)).run { _ in await work() }
        },
        Method("job") { client, path, work in
            try await client.schedule(path, on: .every(.seconds(1))).run { _, _ in await work() }
        },
    ]

    /// Lets two threads continue together.
    private final class Meeting: Sendable {
        private let arrivals = [DispatchSemaphore(value: 0), DispatchSemaphore(value: 0)]

        func attend(as side: Int) {
            arrivals[side].signal()
            arrivals[1 - side].wait()
        }
    }

    @Test(arguments: methods) func tasksThatCancelEachOtherBothEnd(method: Method) async throws {
        let client = try await MemoryEnsemble().connect(MemoryEnsemble.testConfiguration)
        let tasks = [Promise<Task<Void, Never>>(), Promise()]
        let ends = [Promise<Void>(), Promise()]
        let beforeCancelling = Meeting()
        let whileLocked = Meeting()
        for side in 0..<2 {
            let task = Task.detached(executorPreference: ThreadExecutor()) {
                let hasBegun = Promise<Void>()
                await withTaskGroup(of: Void.self) { group in
                    group.addTask(executorPreference: globalConcurrentExecutor) {
                        try? await method.call(client, "/side-\(side)") {
                            hasBegun.resolve(())
                            await Promise<Void>().valueUnlessCancelled()
                        }
                    }
                    await hasBegun.value()
                    let other = await tasks[1 - side].value()
                    await withTaskCancellationHandler {
                        beforeCancelling.attend(as: side)
                        other.cancel()
                    } onCancel: {
                        // The child's handlers run next, when each thread holds the lock of the other one's task.
                        whileLocked.attend(as: side)
                    }
                }
                ends[side].resolve(())
            }
            tasks[side].resolve(task)
        }
        for end in ends { try await within(.seconds(60)) { await end.valueUnlessCancelled() } }
        try await waitUntil { try await client.ephemeralNodes(under: .root).isEmpty }
        await client.close()
    }

    /// The handler keeps the cancellation from the body, and records who has cancelled the call.
    @Test func cancellingAStartedResultNeedsNoLockOfTheCanceller() async throws {
        try await MemoryEnsemble().with(MemoryEnsemble.testConfiguration) { client in
            let hasBegun = Promise<Void>()
            let mayFinish = Promise<Void>()
            let call = Task {
                try await client.runOnce("/once").value { _ in
                    hasBegun.resolve(())
                    await mayFinish.value()
                    return [1]
                }
            }
            await hasBegun.value()
            await call.cancelFromLockedTask()
            mayFinish.resolve(())
            let result = try await call.value
            #expect(result == [1])
        }
    }

    private actor Worker {
        private var wasNotified = false

        func runAndCancel(on client: ZooKeeperClient) async throws -> Bool {
            let hasBegun = Promise<Void>()
            let call = Task {
                try await client.lock("/lock").withLock { _ in
                    await withTaskCancellationHandler {
                        hasBegun.resolve(())
                        _ = await Promise<Void>().valueUnlessCancelled()
                    } onCancel: {
                        assumeIsolated { $0.wasNotified = true }
                    }
                }
            }
            await hasBegun.value()
            call.cancel()
            try await call.value
            return wasNotified
        }
    }

    @Test func handlerOfABodyRunsOnTheActorThatCancelsIt() async throws {
        try await MemoryEnsemble().with(MemoryEnsemble.testConfiguration) { client in
            let wasNotified = try await Worker().runAndCancel(on: client)
            #expect(wasNotified)
        }
    }

    @Test func bodyIsCancelledBeforeCancelReturns() async throws {
        try await MemoryEnsemble().with(MemoryEnsemble.testConfiguration) { client in
            let hasBegun = Promise<Void>()
            let mayFinish = Promise<Void>()
            // On an actor, the body cannot begin until its caller has installed the handler that forwards a cancellation.
            let call = Task { @MainActor in
                try await client.lock("/lock").withLock { _ in
                    hasBegun.resolve(())
                    await mayFinish.value()
                    return Task.isCancelled
                }
            }
            await hasBegun.value()
            call.cancel()
            mayFinish.resolve(())
            let wasCancelled = try await call.value
            #expect(wasCancelled)
        }
    }
}
