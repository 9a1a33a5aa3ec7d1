import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// These tests block threads that all clients share, so each runs in its own process.
@Suite(.runsInOwnProcess) struct LeaseDeadlineTests {
    /// One holder of every kind, each of which records when it is cancelled or notified.
    final class Holders: Sendable {
        let (started, stopped) = (Recorder<String>(), Recorder<String>())
        let leases = Recorder<Lease>()
        /// When each cancellation handler began.
        let stopTimes = Recorder<ContinuousClock.Instant>()
        private let neverOpens = Latch()
        private let blocksPool: Bool

        /// - Parameter blocksPool: Whether the task with the blocked handler resumes, which blocks its thread too.
        init(blocksPool: Bool = true) { self.blocksPool = blocksPool }

        func work(_ name: String, _ lease: Lease? = nil, blocksHandler: Bool = false) async throws {
            try await withTaskCancellationHandler {
                if let lease { leases.append(lease) }
                started.append(name)
                if blocksHandler, !blocksPool { await Promise<Void>().value() }
                try await Task.sleep(for: .seconds(600))
            } onCancel: {
                stopTimes.append(.now)
                stopped.append(name)
                if blocksHandler { neverOpens.wait() }
            }
        }

        /// Returns the names of the holders, once all have started.
        func start(_ client: ZooKeeperClient, _ other: ZooKeeperClient) async throws -> Set<String> {
            let reentrant = try client.lock("/reentrant", options: .init(isReentrant: true))
            let turns = try client.lock("/turns", options: .init(fairness: .perProcess(maxConsecutive: 2)))
            let calls: KeyValuePairs<String, @Sendable (String) async throws -> Void> = [
                "blocked handler": { name in
                    try await client.lock("/blocked").withLock { _ in try await self.work(name, blocksHandler: true) }
                },
                "lock": { name in try await client.lock("/lock").withLock { try await self.work(name, $0) } },
                "turn": { name in try await turns.withLock { try await self.work(name, $0) } },
                "reader": { name in
                    try await client.readWriteLock("/rw").readLock.withLock { try await self.work(name, $0) }
                },
                "permit": { name in
                    try await client.semaphore("/permits", permits: 2).withPermits { try await self.work(name, $0) }
                },
                "multi-lock": { name in
                    try await client.multiLock(["/a", "/b"]).withLocks { try await self.work(name, $0) }
                },
                "key": { name in try await client.keyedLock("/keys").withLock("a") { try await self.work(name, $0) } },
                "stripe": { name in
                    try await client.stripedLock("/stripes", stripes: 4).withLock("a") { try await self.work(name, $0) }
                },
                "leader": { name in
                    try await client.election("/leader").withLeadership { _ in try await self.work(name) }
                },
                "job": { name in
                    try await client.schedule("/job", every: .seconds(1)).run { try await self.work(name, $1) }
                },
                "result": { name in try await client.runOnce("/once").run { try await self.work(name, $0) } },
                "batch": { name in
                    try await client.batchClaim("/rows").withBatch(of: ["a", "b"], upTo: 2) { _ in
                        try await self.work(name)
                    }
                },
                "joined task": { name in
                    try await reentrant.withLock { _ in
                        try await Task { try await reentrant.withLock { _ in try await self.work(name) } }.value
                    }
                },
                "nested result of another client": { name in
                    try await client.lock("/outer").withLock { _ in
                        try await other.runOnce("/inner").run { _ in try await self.work(name) }
                    }
                },
                "events": { name in
                    let lease = try await client.lock("/events").acquire()
                    let events = lease.events
                    self.started.append(name)
                    for await case .lost in events {
                        self.stopTimes.append(.now)
                        self.stopped.append(name)
                    }
                    await lease.release()
                },
            ]
            for (name, call) in calls {
                _ = Task { try await call(name) }
                try await waitUntil { started.all.contains(name) }
            }
            return Set(calls.map(\.key))
        }

        /// Blocks the ordinary timer thread, and every driver as if another thread were running its machine.
        func blockOtherWork() async {
            let isBlocked = Promise<Void>()
            TimerThread.shared.schedule(at: .now) {
                isBlocked.resolve(())
                self.neverOpens.wait()
            }
            await isBlocked.value()
            for lease in leases.all {
                (lease.contender.driver as? QueueDriver)?.withCore { $0.isBusy = true }
                (lease.contender.driver as? MultiLockDriver)?.withCore { $0.isBusy = true }
            }
        }
    }

    @Test func everyHolderStopsWithinItsLeaseWhileTheTimerThreadAndEventLoopAreBlocked() async {
        await #expect(processExitsWith: .success) {
            let (ensemble, holders) = (MemoryEnsemble(), Holders())
            let client = try await ensemble.connect()
            let names = try await holders.start(client, ensemble.connect())
            try await ensemble.disconnect(client)
            await holders.blockOtherWork()
            try await ensemble.whilePaused {
                // This is the stop margin of such a long session, so the deadline is now.
                try client.expireLease(after: .seconds(30))
                try? await waitUntil(within: .seconds(25)) { Set(holders.stopped.all) == names }
                #expect(names.subtracting(holders.stopped.all) == [])
                #expect(holders.leases.all.allSatisfy { $0.holder.withHoldState { $0.loss } == .leaseExpired })
            }
        }
    }

    @Test func everyHolderStopsWhenTheSessionEndsWhileItsDriverIsBusy() async {
        await #expect(processExitsWith: .success) {
            let (ensemble, holders) = (MemoryEnsemble(), Holders())
            let client = try await ensemble.connect()
            let names = try await holders.start(client, ensemble.connect())
            await holders.blockOtherWork()
            DetachedThread.start("test") { client.currentSession?.end(.closed) }
            try? await waitUntil(within: .seconds(25)) { Set(holders.stopped.all) == names }
            #expect(names.subtracting(holders.stopped.all) == [])
            #expect(holders.leases.all.allSatisfy { $0.holder.withHoldState { $0.loss } == .clientClosed })
        }
    }
}
