import TestSupport
import Testing
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Once a body has lost its lease, the library's own waits neither delay the body nor get it reported in the log.
@Suite(.lightweight) struct CleanupAfterLossTests {
    enum Enclosure: CaseIterable {
        case body, batch
        /// The closure of a watchdog, under a lease from `acquire`.
        case watchdog
        /// A task that such a closure starts and awaits.
        case taskOfWatchdog

        #if os(Linux)
        static let watchdogs: [Enclosure] = [.watchdog, .taskOfWatchdog]
        #else
        static let watchdogs: [Enclosure] = []
        #endif

        /// Starts `nested`, and returns its task and a closure that makes the enclosure lose its lease.
        func start(
            on client: ZooKeeperClient, of ensemble: MemoryEnsemble,
            _ nested: @escaping @Sendable () async throws -> Void
        ) async throws -> (task: Task<Void, any Error>, lose: () async throws -> Void) {
            let expire: () async throws -> Void = { try await ensemble.expireSession(of: client) }
            switch self {
            case .body:
                return (Task { try await client.lock("/outer").withLock { _ in try await nested() } }, expire)
            case .batch:
                let rows = try client.batchClaim("/outer")
                return (Task { try await rows.withBatch(of: ["1"], upTo: 1) { _ in try await nested() } }, expire)
            case .watchdog, .taskOfWatchdog:
                let lease = try await client.lock("/outer").acquire()
                let task = Task {
                    _ = try? await lease.withWatchdog { try await self == .watchdog ? nested() : inOwnTask(nested) }
                    try lease.checkHeld()
                }
                // With this loss, the kill is minutes away.
                let lose: () async throws -> Void = {
                    lease.holder.endEarly(.heldTooLong)
                    task.cancel()
                }
                return (task, lose)
            }
        }

        private func inOwnTask(_ work: @escaping @Sendable () async throws -> Void) async throws {
            let task = Task { try await work() }
            try await withTaskCancellationHandler {
                try await task.value
            } onCancel: {
                task.cancel()
            }
        }
    }

    /// Runs `nested` in a body, on a second ensemble. That ensemble stops responding once `isReady` returns, and the
    /// body then loses its lease. Expects the body to end without the wait for a cleanup, and the cleanup to follow.
    private func expectPromptEnd(
        leaving path: NodePath, contenders: Int = 0, in enclosure: Enclosure = .body,
        _ nested: @escaping @Sendable (ZooKeeperClient) async throws -> Void,
        prepare: (ZooKeeperClient) async throws -> Void = { _ in },
        isReady: (ZooKeeperClient) async throws -> Void, whilePaused: () async throws -> Void = {},
        afterwards: (ZooKeeperClient) async throws -> Void = { _ in }
    ) async throws {
        let (first, second) = (MemoryEnsemble(), MemoryEnsemble(tickTime: .seconds(5)))
        let outer = try await first.connect(MemoryEnsemble.testConfiguration)
        let inner = try await second.connect(.quiet("memory:2181", sessionTimeout: .seconds(100)))
        try await prepare(inner)
        let (holder, lose) = try await enclosure.start(on: outer, of: first) { try await nested(inner) }
        try await isReady(inner)
        try await second.whilePaused {
            let start = ContinuousClock.now
            try await whilePaused()
            try await lose()
            await #expect(throws: LockError.self) { try await holder.value }
            #expect(.now - start < Contender.cleanupTimeout * 0.9, .timing)
        }
        try await within(.seconds(30)) { try await waitForChildren(of: path, inner, count: contenders) }
        try await afterwards(inner)
        await outer.close()
        await inner.close()
    }

    @Test(
        .toleratesSchedulingDelay(upTo: .milliseconds(100)), arguments: HoldingRecipe.allCases,
        [.body, .batch] + Enclosure.watchdogs)
    func nestedWaitLeavesItsQueueInTheBackground(_ recipe: HoldingRecipe, in enclosure: Enclosure) async throws {
        var blocker: Lease?
        let path = try recipe.queue()
        try await expectPromptEnd(leaving: path, contenders: 1, in: enclosure) { client in
            try await recipe.run(on: client) { _ in }
        } prepare: { client in
            blocker =
                switch recipe {
                case .permit: try await client.semaphore("/resource", permits: 1).acquire()
                case .stripe: try await client.stripedLock("/resource", stripes: 1).acquire(["key"])
                default: try await client.lock(path).acquire()
                }
        } isReady: { client in
            try await waitForChildren(of: path, client, count: 2)
        }
        await blocker?.release()
    }

    @Test(.toleratesSchedulingDelay(upTo: .milliseconds(100)), arguments: HoldingRecipe.allCases, [false, true])
    func nestedHolderReleasesInTheBackground(_ recipe: HoldingRecipe, endsBeforeLoss: Bool) async throws {
        try await expectBackgroundRelease(of: recipe, in: .body, endsBeforeLoss: endsBeforeLoss)
    }

    #if os(Linux)
    @Test(.toleratesSchedulingDelay(upTo: .milliseconds(100)), arguments: HoldingRecipe.allCases, Enclosure.watchdogs)
    func holderInsideAWatchdogReleasesInTheBackground(_ recipe: HoldingRecipe, in enclosure: Enclosure) async throws {
        try await expectBackgroundRelease(of: recipe, in: enclosure, endsBeforeLoss: true)
    }

    /// The inner body has ended, so the end of its watchdog's closure starts the release.
    @Test(.toleratesSchedulingDelay(upTo: .milliseconds(100)))
    func innerWatchdogReleasesInTheBackground() async throws {
        let (hasBodyEnded, mayEnd) = (Promise<Void>(), Promise<Void>())
        try await expectPromptEnd(leaving: NodePath("/inner"), in: .watchdog) { client in
            let (granted, hasBegun) = (Promise<Lease>(), Promise<Void>())
            Task.detached {
                defer { hasBodyEnded.resolve(()) }
                try? await client.lock("/inner").withLock { lease in
                    granted.resolve(lease)
                    await hasBegun.value()
                }
            }
            try await granted.value().withWatchdog {
                hasBegun.resolve(())
                _ = await mayEnd.valueUnlessCancelled()
            }
        } isReady: { _ in
            await hasBodyEnded.value()
        }
    }
    #endif

    private func expectBackgroundRelease(of recipe: HoldingRecipe, in enclosure: Enclosure, endsBeforeLoss: Bool)
        async throws
    {
        let (began, mayEnd, ended) = (Promise<Lease>(), Promise<Void>(), Promise<Void>())
        try await expectPromptEnd(leaving: recipe.queue(), in: enclosure) { client in
            try await recipe.run(on: client) { lease in
                began.resolve(lease)
                _ = await mayEnd.valueUnlessCancelled()
                throw CancellationError()
            }
        } isReady: { _ in
            await began.value().holder.onRelease { ended.resolve(()) }
        } whilePaused: {
            guard endsBeforeLoss else { return }
            mayEnd.resolve(())
            await ended.value()
        }
    }

    @Test(.toleratesSchedulingDelay(upTo: .milliseconds(100)), arguments: [false, true], [.body] + Enclosure.watchdogs)
    func nestedBatchIsReleasedInTheBackground(isClaiming: Bool, in enclosure: Enclosure) async throws {
        let (began, mayClaim) = (Promise<Void>(), Promise<Void>())
        try await expectPromptEnd(leaving: ItemName.Form.plain.claims(NodePath("/rows")), in: enclosure) { client in
            try await client.batchClaim("/rows").withBatch(of: ["1"], upTo: 1) { _ in
                began.resolve(())
                _ = await mayClaim.valueUnlessCancelled()
                try await client.batchClaim("/rows").withBatch(of: ["2"], upTo: 1) { _ in }
            }
        } isReady: { _ in
            await began.value()
        } whilePaused: {
            if isClaiming { mayClaim.resolve(()) }
        }
    }

    @Test(.toleratesSchedulingDelay(upTo: .milliseconds(100)))
    func nestedJobRecordsItsOutcomeInTheBackground() async throws {
        let (began, mayEnd) = (Promise<Lease>(), Promise<Void>())
        let path = try NodePath("/job")
        try await expectPromptEnd(leaving: path, contenders: ChildName.jobNodes.count) { client in
            try await client.schedule(path, every: .seconds(1_000_000), options: .init(makesUpMissedPeriod: true))
                .run { _, lease in
                    began.resolve(lease)
                    await mayEnd.value()
                }
        } isReady: { _ in
            _ = await began.value()
        } whilePaused: {
            mayEnd.resolve(())
            // If the loss cancelled the body before it returned, the attempt would count as failed.
            let contender = await began.value().contender
            try await waitUntil { contender.state.withLock { $0.recording != .idle } }
        } afterwards: { client in
            let run = try await client.lastRun(ofJobAt: path)
            #expect(run?.outcome == .succeeded)
        }
    }

    @Test func leaseThatWasReleasedAfterItsExpiryIsNotExtendedWithItsSession() async throws {
        let ensemble = MemoryEnsemble(tickTime: .milliseconds(500))
        try await ensemble.with(.quiet("memory:2181", sessionTimeout: .seconds(2))) { client in
            let lease = try await client.lock("/x").acquire()
            let end = try await ensemble.whilePaused {
                try await waitUntil { !lease.isHeld && lease.validUntil <= .now }
                lease.holder.requestRelease()
                return lease.validUntil
            }
            try await client.lock("/x").withLock { _ in }
            #expect(lease.validUntil == end)
        }
    }

    /// The job's body has returned, and the lease ends while the client waits to record that.
    @Test(.toleratesSchedulingDelay(upTo: .milliseconds(100)), arguments: [nil, Duration.seconds(2)])
    func jobIsNotReportedWhileItsOutcomeIsRecorded(maximumHold: Duration?) async throws {
        let (lines, ensemble) = (Recorder<String>(), MemoryEnsemble(tickTime: .seconds(1)))
        let configuration = MemoryEnsemble.testConfiguration.with(sessionTimeout: .seconds(4)).logging(to: lines)
        try await ensemble.with(configuration) { client in
            let options = ScheduledJob.Options(makesUpMissedPeriod: true, maximumHold: maximumHold)
            let job = try client.schedule("/job", every: .seconds(1_000_000), options: options)
            let (began, mayEnd, mayStop) = (Promise<Void>(), Promise<Void>(), Promise<Void>())
            let instance = Task {
                try await job.run { _, _ in
                    began.resolve(())
                    await mayEnd.value()
                }
            }
            await began.value()
            // This body is reported once its lease has expired, which shows that the job's check is due too.
            let isHeld = Promise<Void>()
            let line = #line + 2
            let stubborn = Task {
                try await client.lock("/stubborn").withLock { _ in
                    isHeld.resolve(())
                    await mayStop.value()
                }
            }
            await isHeld.value()
            try await ensemble.whilePaused {
                mayEnd.resolve(())
                try await lines.line(containing: "\(#fileID):\(line)")
                // The job's check is among these timers.
                await waitForTimers(dueWithin: .milliseconds(100))
            }
            await flushLog()
            #expect(!lines.all.contains { $0.hasPrefix("error") && $0.contains("/job") }, .timing("\(lines.all)"))
            mayStop.resolve(())
            instance.cancel()
            _ = await (instance.result, stubborn.result)
        }
    }

    /// The client deletes the znodes at the time that was valid at the loss.
    @Test func lostLeaseWithoutABodyIsNotExtendedWithItsSession() async throws {
        try await InterceptedEnsemble(tick: 2000).with { client, _ in
            let (lease, other) = try await (client.lock("/a").acquire(), client.lock("/b").acquire())
            let batch = try await client.batchClaim("/c").claim(["a"], upTo: 1)
            lease.holder.endEarly(.leaseExpired)
            batch.endEarly(.leaseExpired)
            let end = other.validUntil
            try await waitUntil {
                try await other.proveHeld()
                return other.validUntil > end
            }
            #expect(lease.validUntil <= end && batch.validUntil <= end)
            await other.release()
        }
    }
}
