import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Tests that finished work is recorded for as long as its znode holds the lock.
@Suite(.lightweight) struct FinishedWorkTests {
    typealias Version = ZooKeeperClient.BehaviorVersion

    private let ensemble = InterceptedEnsemble()

    private static func writesResult(_ request: Request) -> Bool {
        request.operations.contains { $0.path.name == "result" }
    }

    /// Runs `body` after a call has ended whose result the servers keep throttling, and whose `maximumHold` has passed.
    private func withPendingResult(
        _ version: Version, _ body: (RunOnce, InterceptedEnsemble.Interceptor) async throws -> Void
    ) async throws {
        var configuration = MemoryEnsemble.testConfiguration.with(behavior: version)
        configuration.requestTimeout = .seconds(2)
        try await ensemble.with(configuration) { client, interceptor in
            let (once, held, isRejected) = (try client.runOnce("/once"), Promise<Lease>(), Promise<Void>())
            interceptor.setRule {
                guard Self.writesResult($0) else { return .forward }
                isRejected.resolve(())
                return .reject(.throttled)
            }
            let call = Task {
                try await once.value { lease in
                    held.resolve(lease)
                    return [1]
                }
            }
            await isRejected.value()
            await held.value().holder.endEarly(.heldTooLong)
            await held.value().holder.forceRelease(after: .seconds(1))
            let error = await #expect(throws: LockError.self) { try await call.value }
            #expect(error?.category == .lost)
            try await body(once, interceptor)
        }
    }

    @Test(arguments: allBehaviors) func resultIsStoredAfterItsCallHasEnded(version: Version) async throws {
        try await withPendingResult(version) { once, interceptor in
            interceptor.resume()
            let result = try await once.value { _ in [2] }
            #expect(result == [1])
            try await once.lock.acquire().release()
        }
    }

    @Test func smallResultIsStoredDespiteManyConnectionLosses() async throws {
        try await ensemble.with { client, interceptor in
            let (once, writes) = (try client.runOnce("/once"), Counter())
            interceptor.setRule { Self.writesResult($0) && writes.add() <= 10 ? .lose : .forward }
            _ = try await once.value { _ in [1] }
            let stored = try await once.current()
            #expect(stored == [1])
        }
    }

    @Test func jobIsRecordedAfterItsRunnerHasStoppedWaiting() async throws {
        try await InterceptedEnsemble(tick: 1000).with(.quiet("memory:2181")) { client, interceptor in
            let (job, hasRun) = (try client.schedule("/job", every: .seconds(1)), Promise<Void>())
            let instance = Task {
                try await job.run { _, _ in
                    interceptor.setRule {
                        guard $0.operations.first?.path.name == "schedule-history" else { return .forward }
                        hasRun.resolve(())
                        return .reject(.throttled)
                    }
                }
            }
            await hasRun.value()
            instance.cancel()
            try await instance.value
            interceptor.resume()
            let outcome = try await job.lock.withLock { _ in try await job.lastRun()?.outcome }
            #expect(outcome == .succeeded)
        }
    }

    @Test func pendingResultDoesNotBlockAShutdown() async throws {
        try await withPendingResult(.v4) { once, _ in
            await once.client.shutDown()
            #expect(once.client.state == .closed)
        }
    }

    @Test(arguments: allBehaviors, [ZooKeeperError.Code.quotaExceeded, .notAuthorized])
    func rejectedResultIsReturnedAndLogged(version: Version, code: ZooKeeperError.Code) async throws {
        let lines = Recorder<String>()
        try await ensemble.with(MemoryEnsemble.testConfiguration.with(behavior: version).logging(to: lines)) {
            client, interceptor in
            interceptor.setRule { Self.writesResult($0) ? .reject(code) : .forward }
            let result = try? await client.runOnce("/once").value { _ in [1] }
            try #require(result == (version == .v4 || code == .quotaExceeded ? [1] : nil))
            if result != nil { try await waitUntil { lines.all.contains { $0.contains("could not be recorded") } } }
        }
    }

    @Test(arguments: allBehaviors) func callWaitsAgainIfItLosesTheLockBeforeItsBody(version: Version) async throws {
        try await ensemble.with(MemoryEnsemble.testConfiguration.with(behavior: version)) { client, interceptor in
            let (once, reads) = (try client.runOnce("/once"), Counter())
            interceptor.setRule {
                $0.path == once.result && $0.watch == nil && reads.add() > 1 ? .reject(.throttled) : .forward
            }
            let call = Task { try await once.value { _ in [1] } }
            try await waitUntil { reads.value > 1 }
            let (node, entry) = (try await client.children(once.lock.path)[0], Promise<Void>())
            interceptor.setRule {
                if $0.entryCount > 0 { entry.resolve(()) }
                return $0.path == once.result && entry.current == nil ? .reject(.throttled) : .forward
            }
            try await client.delete(once.lock.path.appending(node))
            #expect(try await call.value == [1])
        }
    }
}
