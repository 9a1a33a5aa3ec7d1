import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Tests that finished work is recorded for as long as its znode holds the lock.
@Suite(.lightweight) struct FinishedWorkTests {
    private let ensemble = InterceptedEnsemble()

    /// The trial before a body ends with a check.
    private static func writesResult(_ request: Request) -> Bool {
        guard let last = request.operations.last, last.path.name == "result" else { return false }
        if case .check = last { return false } else { return true }
    }

    /// Runs `body` after a call has ended whose result the servers keep throttling, and whose `maximumHold` has passed.
    private func withPendingResult(_ body: (RunOnce, InterceptedEnsemble.Interceptor) async throws -> Void) async throws
    {
        var configuration = MemoryEnsemble.testConfiguration
        configuration.requestTimeout = .seconds(2)
        try await ensemble.with(configuration) { client, interceptor in
            let (once, held, isRejected) = (try client.runOnce("/once"), Promise<Lease>(), Promise<Void>())
            interceptor.setRule {
                guard Self.writesResult($0) else { return .forward }
                // The entry is rejected too, because it writes a start record.
                if held.current != nil { isRejected.resolve(()) }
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

    @Test func resultIsStoredAfterItsCallHasEnded() async throws {
        try await withPendingResult { once, interceptor in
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
        try await withPendingResult { once, _ in
            await once.client.shutDown()
            #expect(once.client.state == .closed)
        }
    }

    @Test func callWaitsAgainIfItLosesTheLockBeforeItsBody() async throws {
        try await ensemble.with { client, interceptor in
            let (once, reads) = (try client.runOnce("/once"), Counter())
            // Only a call for an existing path sends requests between its grant and its body.
            try await client.create(once.path)
            interceptor.setRule {
                $0.concernsResult && $0.watch == nil && $0.entryCount == 0 && reads.add() > 1
                    ? .reject(.throttled) : .forward
            }
            let call = Task { try await once.value { _ in [1] } }
            try await waitUntil { reads.value > 1 }
            let (node, entry) = (try await client.children(once.lock.path)[0], Promise<Void>())
            interceptor.setRule {
                if $0.entryCount > 0 { entry.resolve(()) }
                return $0.concernsResult && entry.current == nil ? .reject(.throttled) : .forward
            }
            try await client.delete(once.lock.path.appending(node))
            #expect(try await call.value == [1])
        }
    }
}
