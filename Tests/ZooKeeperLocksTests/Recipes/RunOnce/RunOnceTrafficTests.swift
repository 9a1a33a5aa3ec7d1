import TestSupport
import Testing
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Tests the recipe as an idempotency key and as a cache.
@Suite(.lightweight) struct RunOnceTrafficTests {
    private struct Declined: Error {}

    private let ensemble = InterceptedEnsemble()
    private let requests = Recorder<Request>()

    /// Runs `body` with a new client, whose requests are recorded.
    private func with(_ body: (RunOnce) async throws -> Void) async throws {
        try await ensemble.with { client, interceptor in
            interceptor.setRule { [requests] in
                requests.append($0)
                return .forward
            }
            try await body(client.runOnce("/once"))
        }
    }

    private func waitForLockCalls(_ count: Int, of once: RunOnce) async throws {
        let admission = try #require(once.client.currentSession).services.admission
        try await waitUntil { admission.state.withLock { $0.queue.calls.count } == count }
    }

    enum Stop: CaseIterable { case closingClient, expiredLease }

    @Test(arguments: Stop.allCases) func resultThatIsReturnedAfterALossIsDiscarded(stop: Stop) async throws {
        try await with { once in
            let started = Promise<Lease>()
            let call = Task {
                try await once.value { lease in
                    started.resolve(lease)
                    try? await Task.sleep(for: .seconds(600))
                    return [1]
                }
            }
            let lease = await started.value()
            switch stop {
            case .closingClient: await once.client.stopHoldersAndClose()
            case .expiredLease: lease.holder.endEarly(.leaseExpired)
            }
            #expect((try? await call.value) == nil)
        }
        try await with { once in
            let stored = try await once.current()
            #expect(stored == nil)
        }
    }

    @Test func resultIsReturnedAlthoughTheLeaseAndTheResponseAreLostWhileItIsStored() async throws {
        try await ensemble.with { client, interceptor in
            let (once, writes) = (try client.runOnce("/once"), Counter())
            let result = try await once.value { lease in
                interceptor.setRule { request in
                    guard request.operations.last?.path == once.result, writes.add() == 1 else { return .forward }
                    lease.holder.endEarly(.leaseExpired)
                    return .loseResponse
                }
                return [1]
            }
            #expect(writes.value > 0)
            #expect(result == [1])
        }
    }

    @Test func callForANewPathTakesOneReadAndTwoWritesAndLeavesOnlyItsResult() async throws {
        try await with { once in
            // A session's first path also needs the anchor of its ACL.
            try await once.client.runOnce("/earlier").run { _ in }
            requests.removeAll()
            try await once.run { _ in }
            #expect(requests.all.count(where: \.changesZnodes) == 2)
            #expect(requests.all.filter { !$0.isWrite }.map(\.path) == [once.result])
            let children = try await once.client.children(once.path)
            #expect(children == ["result"])
        }
    }

    @Test func failedCallsDoNotWatchTheMissingResult() async throws {
        try await with { once in
            await #expect(throws: Declined.self) {
                try await once.run { _ in
                    try? await once.run(timeout: .milliseconds(100)) { _ in Issue.record("the lock is held") }
                    throw Declined()
                }
            }
            // Only `exists` sets a watch on a missing znode.
            #expect(!requests.all.contains { if case .exists(once.result, _?) = $0 { true } else { false } })
        }
    }

    @available(macOS 26, *)  // For `Task.immediate`.
    @Test func readersShareTheNextReadAndSeeEarlierWrites() async throws {
        try await ensemble.with { client, interceptor in
            let (once, reads) = (try client.runOnce("/once"), Counter())
            _ = try await once.value { _ in [1] }
            interceptor.setRule { _ in .pause }
            async let early = once.current()
            try await waitUntil { interceptor.held.contains { $0.path == once.result } }
            async let deletion: Void = client.delete(once.result)
            try await waitUntil { interceptor.held.contains { $0.deletes(once.result) } }
            let readers = (0..<50).map { _ in Task.immediate { try await once.current() } }
            readers[0].cancel()
            await expect(.cancelled) { _ = try await readers[0].value }
            interceptor.resume { request in
                if request.path == once.result { reads.add() }
                return .forward
            }
            let first = try await (early, deletion).0
            for reader in readers.dropFirst() { #expect(try await reader.value == nil) }
            #expect(first == [1] && reads.value == 1)
        }
    }

    @Test func concurrentInvalidationsTakeAtMostSixRequestsEach() async throws {
        try await with { once in
            try await once.run { _ in }
            try await withThrowingDiscardingTaskGroup { group in
                for _ in 0..<200 { group.addTask { try await once.invalidate() } }
            }
            let result = try await once.current()
            #expect(result == nil && requests.all.count { $0.path == once.result } <= 6 * 200)
        }
    }

    @Test func supersededResultServesOnlyTheCallsBeforeItsInvalidation() async throws {
        try await with { once in
            try await with { other in
                var waiters: [Task<[UInt8], any Error>] = []
                let own = try await once.value { _ in
                    try #require(waiters.isEmpty)
                    for number in 2...3 {
                        if number == 3 { try await other.invalidate() }
                        waiters.append(Task.detached { try await other.value { _ in [UInt8(number)] } })
                        try await waitForLockCalls(number - 1, of: other)
                    }
                    try await waitForChildren(of: once.lock, count: 2)
                    return [1]
                }
                let results = try await own + waiters[0].value + waiters[1].value
                #expect(results == [1, 1, 3])
            }
        }
    }

    @Test func queuedCallsOfAClientShareOneRebuildUnderConstantInvalidation() async throws {
        try await with { once in
            let (held, rebuilds) = (try await once.lock.acquire(), Counter())
            try await withThrowingDiscardingTaskGroup { group in
                for _ in 0..<20 {
                    group.addTask { try await once.run { _ in if rebuilds.add() < 30 { try await once.invalidate() } } }
                }
                try await waitForLockCalls(21, of: once)
                try await waitForChildren(of: once.lock, count: 2)
                #expect(once.client.currentSession?.services.queuedCallCount == 19)
                await held.release()
            }
            let stored = try await once.current()
            #expect(rebuilds.value == 1 && stored == nil)
        }
    }

    @Test func undecodableResultIsExplainedAndKept() async throws {
        try await with { once in
            _ = try await once.value(as: String.self) { _ in "receipt" }
            let error = try await #require(throws: (any Error).self) { try await once.value(as: Int.self) { _ in 1 } }
            #expect(LockError.Category(error) == .misconfigured && "\(error)".contains("/once"))
            #expect(try await once.value(as: String.self) { _ in "again" } == "receipt")
        }
    }

    @Test(arguments: [false, true]) func waiterLeavesNoWatchOnTheOutcome(fails: Bool) async throws {
        try await with { waiter in
            try await ensemble.with { client, _ in
                var (call, earlier) = (Task<Void, any Error>?.none, 0)
                try? await client.runOnce("/once", options: .init(failure: .share)).run { _ in
                    call = Task.detached { try await waiter.run { _ in Issue.record("the outcome is stored") } }
                    try await waitUntil {
                        requests.all.contains { if case .get(waiter.result, _?) = $0 { true } else { false } }
                    }
                    try await waiter.client.sync(.root)
                    earlier = requests.all.count
                    if fails { throw Declined() }
                }
                let outcome: Void? = try? await call?.value
                #expect((outcome == nil) == fails)
                let later = requests.all.dropFirst(earlier)
                #expect(!later.contains { if case .get(waiter.result, _?) = $0 { true } else { false } })
            }
        }
    }

    @Test func callThatWaitsForRoomReceivesTheResult() async throws {
        var configuration = MemoryEnsemble.testConfiguration
        configuration.maximumEphemeralBytes = 4000
        try await ensemble.with(configuration) { full, _ in
            let admission = try #require(full.currentSession).services
            try await full.create("/" + String(repeating: "x", count: 3980), mode: .ephemeral)
            try await with { once in
                var call: Task<[UInt8], any Error>?
                _ = try await once.value { _ in
                    call = Task.detached { try await full.runOnce("/once").value(timeout: .seconds(30)) { _ in [2] } }
                    try await waitUntil { admission.queuedCallCount == 1 }
                    return [1]
                }
                #expect(try await call?.value == [1])
            }
        }
    }
}
