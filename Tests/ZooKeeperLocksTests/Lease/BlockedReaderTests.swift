#if canImport(Glibc)
import TestSupport
import Testing
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// A body is cancelled even if resuming a reader of its events blocks, as Dispatch does at a thread limit.
@Suite(.lightweight) struct BlockedReaderTests {
    /// Runs readers of events, and can block the next thread that resumes one of them.
    private final class Readers: TaskExecutor {
        let blocksNextResume = Locked(false)
        /// Whether the blocked thread was released by the test, and not by its time limit.
        let wasReleased = Promise<Bool>()
        private let running = Counter()
        private let latch = Latch()
        private let isReleased = Locked(false)

        let resumes = Counter()
        private let delay: Duration

        init(delay: Duration = .zero) { self.delay = delay }

        func enqueue(_ job: consuming ExecutorJob) {
            running.add()
            resumes.add()
            Latch().wait(atMost: delay)
            if blocksNextResume.withLock({ exchange(&$0, with: false) }) {
                latch.wait(atMost: .seconds(20))
                wasReleased.resolve(isReleased.withLock { $0 })
            }
            DetachedThread.start("test") { [job = UnownedJob(job)] in
                job.runSynchronously(on: self.asUnownedTaskExecutor())
                self.running.add(-1)
            }
        }

        func start<Event: Sendable>(_ events: AsyncStream<Event>) {
            Task.detached(executorPreference: self) { for await _ in events {} }
        }

        var isIdle: Bool { running.value == 0 }

        func release() {
            isReleased.withLock { $0 = true }
            latch.open()
        }
    }

    enum Kind: CaseIterable { case lock, turn, multiLock, election, runOnce, batch }

    private struct Hold: Sendable {
        let endEarly: @Sendable (LossReason) -> Void
        let nodes: [NodePath]
    }

    private let readers = Readers()
    private let hold = Promise<Hold>()
    private let losses = Recorder<String>()

    /// Reads the holder's events like several other tasks, and releases the blocked thread after its cancellation.
    private func work<Resource: HeldResource>(_ resource: Resource, nodes: [NodePath]) async {
        for _ in 0..<3 { readers.start(resource.events()) }
        let events = resource.events()
        hold.resolve(Hold(endEarly: { resource.endEarly($0) }, nodes: nodes))
        for await event in events where "\(event)".hasPrefix("lost") { losses.append("\(event)") }
        _ = await Promise<Void>().valueUnlessCancelled()
        readers.release()
    }

    private func run(_ kind: Kind, on client: ZooKeeperClient) async throws {
        let recipes: [Kind: HoldingRecipe] = [
            .lock: .lock, .turn: .turn, .multiLock: .multiLock, .election: .election, .runOnce: .runOnce,
        ]
        guard let recipe = recipes[kind] else {
            return try await client.batchClaim("/rows").withBatch(of: ["a"], upTo: 1) {
                await work($0, nodes: [$0.claimed[0].paths.receipt])
            }
        }
        try await recipe.run(on: client) { await work($0.holder, nodes: [$0.node]) }
    }

    /// A cancellation that coincides with the end of a stream could keep its reader from receiving the loss.
    @Test(.toleratesSchedulingDelay(upTo: .milliseconds(50)))
    func bodyIsNotCancelledWhileItsStreamsKeepEnding() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let lease = try await client.lock("/lock").acquire()
            let (readers, endedAtStop) = (Readers(delay: .milliseconds(5)), Promise<Int>())
            for _ in 0..<60 { readers.start(lease.events) }
            try await waitUntil { readers.isIdle }
            let before = readers.resumes.value
            _ = lease.holder.addLossHandler(LossHandler(stop: { _ in endedAtStop.resolve(readers.resumes.value) }))
            DetachedThread.start("test") { lease.holder.endEarly(.heldTooLong) }
            #expect(await endedAtStop.value() - before >= 60, .timing)
            await lease.release()
        }
    }

    @Test func streamGetsTimeToEndEvenWithoutAStopMargin() async throws {
        var configuration = MemoryEnsemble.testConfiguration
        configuration.stopMargin = .zero
        try await MemoryEnsemble().with(configuration) { client in
            let lease = try await client.lock("/lock").acquire()
            readers.start(lease.events)
            try await waitUntil { readers.isIdle }
            readers.blocksNextResume.withLock { $0 = true }
            let (start, stop) = (ContinuousClock.now, Promise<ContinuousClock.Instant>())
            _ = lease.holder.addLossHandler(LossHandler(stop: { _ in stop.resolve(.now) }))
            DetachedThread.start("test") { lease.holder.endEarly(.heldTooLong) }
            #expect(await stop.value() - start >= .milliseconds(25))
            readers.release()
            await lease.release()
        }
    }

    @Test(
        arguments: Kind.allCases, [LossReason.leaseExpired, .sessionExpired, .nodeDeleted, .heldTooLong, .clientClosed])
    func bodyIsCancelledAndReceivesTheLossOnce(kind: Kind, reason: LossReason) async throws {
        let ensemble = MemoryEnsemble()
        let client = try await ensemble.connect()
        let call = Task { try await run(kind, on: client) }
        let hold = await hold.value()
        if reason == .leaseExpired {
            try await ensemble.disconnect(client)
            // The event `suspended` has been delivered once this returns.
            await ensemble.moveClock(by: .zero)
        }
        try await waitUntil { readers.isIdle }
        readers.blocksNextResume.withLock { $0 = true }
        let session = try #require(client.currentSession)
        switch reason {
        case .leaseExpired: try client.expireLease()
        case .sessionExpired: DetachedThread.start("test") { session.end(.sessionExpired) }
        case .clientClosed: DetachedThread.start("test") { _ = session.beginShutdown(.closing) }
        case .nodeDeleted:
            try await client.delete(hold.nodes[0])
            // A batch notices the deletion only with a heartbeat.
            session.core.withLock { core in
                core.lease.lastHeartbeat = nil
                core.lease.clock.connected(timeout: core.timeout)
                session.scheduleRenewal(&core)
            }
        default: DetachedThread.start("test") { hold.endEarly(reason) }
        }
        #expect(await readers.wasReleased.value())
        _ = await call.result
        #expect(losses.all == ["\(LeaseEvent.lost(reason))"])
        await client.close()
    }
}
#endif
