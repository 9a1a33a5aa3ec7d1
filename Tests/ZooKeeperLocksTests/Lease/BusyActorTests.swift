import Dispatch
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeperLocks

/// Callers whose actor is busy with other work when the lock is granted or when their body ends.
@Suite(.lightweight) struct BusyActorTests {
    /// An actor with its own dispatch queue, so that it can be blocked without occupying a cooperative pool thread.
    private actor BlockableActor {
        private final class Executor: SerialExecutor {
            let queue = DispatchQueue(label: "blockable-actor")

            func enqueue(_ job: consuming ExecutorJob) {
                let job = UnownedJob(job)
                queue.async { job.runSynchronously(on: self.asUnownedSerialExecutor()) }
            }
        }

        private let executor = Executor()
        nonisolated var unownedExecutor: UnownedSerialExecutor { executor.asUnownedSerialExecutor() }
        private(set) var bodies = 0

        /// Blocks the actor until the semaphore is signalled.
        nonisolated func stop(until signal: DispatchSemaphore) { executor.queue.async { signal.wait() } }

        func work(under lock: DistributedLock) async throws { try await lock.withLock { _ in bodies += 1 } }

        func work(under lease: Lease) async throws { try await lease.run({ _ in bodies += 1 }, isolation: self) }

        /// Blocks the actor as soon as the body has ended.
        func work(
            under lock: DistributedLock, stoppingFor signal: DispatchSemaphore, _ begun: Promise<Void>
        ) async throws {
            try await lock.withLock { _ in
                bodies += 1
                stop(until: signal)
                begun.resolve(())
            }
        }

        /// Blocks the actor as soon as it starts waiting for the claim.
        func claim(from jobs: BatchClaim, stoppingFor signal: DispatchSemaphore) async throws {
            stop(until: signal)
            try await jobs.withBatch(of: ["a"], upTo: 1) { _ in bodies += 1 }
        }
    }

    /// - Parameter timeout: The session timeout of `client`. Use a short one only if the test expects the session to
    ///   expire, because a busy machine can also make it expire.
    private func withClients(
        timeout: Duration = .seconds(20),
        _ body: (MemoryEnsemble, _ other: ZooKeeperClient, _ client: ZooKeeperClient) async throws -> Void
    ) async throws {
        let ensemble = MemoryEnsemble(tickTime: .milliseconds(500))
        let other = try await ensemble.connect()
        var configuration = MemoryEnsemble.testConfiguration
        configuration.sessionTimeout = timeout
        let client = try await ensemble.connect(configuration)
        try await body(ensemble, other, client)
        await client.close()
        await other.close()
    }

    @Test func bodyDoesNotStartUnderAnExpiredLease() async throws {
        try await withClients(timeout: .seconds(1)) { ensemble, other, client in
            let (worker, signal) = (BlockableActor(), DispatchSemaphore(value: 0))
            let (lock, theirs) = (try client.lock("/lock"), try other.lock("/lock"))
            let lease = try await lock.acquire()
            worker.stop(until: signal)
            let work = Task { try await worker.work(under: lease) }
            try await ensemble.disconnect(client)
            // The other client acquires the lock once the session, and with it the lease, has expired.
            let second = try await theirs.acquire()
            signal.signal()
            await #expect(throws: LockError.self) { try await work.value }
            #expect(await worker.bodies == 0)
            try second.checkHeld()
            await second.release()
            try await ensemble.reconnect(client)
        }
    }

    @Test func lossAfterTheBodyHasEndedDoesNotFailTheCall() async throws {
        try await withClients(timeout: .seconds(1)) { ensemble, other, client in
            let (worker, signal) = (BlockableActor(), DispatchSemaphore(value: 0))
            let (lock, theirs) = (try client.lock("/lock"), try other.lock("/lock"))
            let begun = Promise<Void>()
            let work = Task { try await worker.work(under: lock, stoppingFor: signal, begun) }
            await begun.value()
            try await ensemble.disconnect(client)
            await (try await theirs.acquire()).release()
            signal.signal()
            try await work.value
            #expect(await worker.bodies == 1)
            try await ensemble.reconnect(client)
        }
    }

    @Test(arguments: [DistributedLock.Fairness.strict, .perProcess(maxConsecutive: 10)])
    func maximumHoldIsMeasuredFromTheGrant(fairness: DistributedLock.Fairness) async throws {
        try await withClients { _, other, client in
            let (worker, signal) = (BlockableActor(), DispatchSemaphore(value: 0))
            var options = DistributedLock.Options()
            options.fairness = fairness
            options.maximumHold = .seconds(1)
            let lock = try client.lock("/lock", options: options)
            let theirs = try other.lock("/lock")
            let first = try await theirs.acquire()
            let work = Task { try await worker.work(under: lock) }
            try await waitForChildren(of: lock.path, other, count: 2)
            worker.stop(until: signal)
            await first.release()
            // The lock is forcibly released even though the blocked task has not yet noticed the grant.
            await (try await theirs.acquire(timeout: .seconds(30))).release()
            signal.signal()
            await #expect(throws: LockError.self) { try await work.value }
            #expect(await worker.bodies == 0)
        }
    }

    @Test func maximumHoldOfABatchIsMeasuredFromTheClaim() async throws {
        try await withClients { _, other, client in
            let (worker, signal) = (BlockableActor(), DispatchSemaphore(value: 0))
            var options = BatchClaim.Options()
            options.maximumHold = .seconds(1)
            let (jobs, theirs) = (try client.batchClaim("/jobs", options: options), try other.batchClaim("/jobs"))
            let work = Task { try await worker.claim(from: jobs, stoppingFor: signal) }
            // Wait until the item has been claimed and forcibly released, without the blocked task noticing either.
            try await waitUntil { try await theirs.entry(for: "a")?.isHeld == false }
            let batch = try await theirs.claim(["a"], upTo: 1)
            #expect(batch.items.map(\.attempt) == [2])
            signal.signal()
            await #expect(throws: LockError.self) { try await work.value }
            #expect(await worker.bodies == 0)
            #expect(batch.isHeld)
            await batch.release()
        }
    }
}
