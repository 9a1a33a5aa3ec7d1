import TestSupport
import Testing
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperLocks

@Suite(.lightweight) struct CancelledCallerTests {
    private let now = Uptime.now

    @Test func historyAppliesOnlyToRecentCancellationsOfTheSameLock() {
        var history = CancellationHistory()
        for age in [2000, 2000, 60] { history.record(1, waitingSince: now - .milliseconds(age), at: now) }
        #expect(
            [nil, .seconds(2), .seconds(1)].map { history.firstTimeout(for: 1, timeout: $0, at: now) } == [
                .seconds(1), .seconds(1), nil,
            ])
        #expect(history.firstTimeout(for: 2, timeout: nil, at: now) == nil)
        #expect(history.firstTimeout(for: 1, timeout: nil, at: now + CancellationHistory.lifetime) == nil)
        for lock in 0..<CancellationHistory.maximumCount { history.record(lock + 2, waitingSince: now, at: now) }
        #expect(history.firstTimeout(for: 1, timeout: nil, at: now) == nil)
    }

    @Test(arguments: [false, true]) func firstAttemptEndsOnlyInACrowd(isInCrowd: Bool) {
        var (deadline, time) = (WaitDeadline(firstAttempt: (.seconds(1), now)), now)
        while let more = deadline.extend(
            limit: (.seconds(10), now + .seconds(9)), at: time, isInCrowd: isInCrowd, overtime: { $0 / 100 })
        { time = time + more }
        #expect(time - now == .milliseconds(isInCrowd ? 10 : 9_100) && (deadline.firstAttempt != nil) == isInCrowd)
    }

    /// Runs `body` while another client holds the lock and has `waiters` more contenders.
    private func withQueue(
        of waiters: Int, _ version: ZooKeeperClient.BehaviorVersion, takesTurns: Bool,
        _ body: (DistributedLock, _ release: () async -> Void) async throws -> Void
    ) async throws {
        let ensemble = InterceptedEnsemble()
        try await ensemble.with { other, _ in
            let lease = try await other.lock("/l").acquire()
            for _ in 0..<waiters { Task { try await other.lock("/l").acquire().release() } }
            try await waitForChildren(of: lease.path, other, count: waiters + 1)
            try await ensemble.with(InterceptedEnsemble.patient.with(behavior: version)) { client, _ in
                try await body(
                    client.lock("/l", options: .init(fairness: takesTurns ? .perProcess(maxConsecutive: 2) : .strict))
                ) { await lease.release() }
            }
            await lease.release()
        }
    }

    @Test(
        arguments: [(.v4, 4, true), (.v4, 3, false), (.v3, 4, false)] as [(ZooKeeperClient.BehaviorVersion, Int, Bool)],
        [false, true])
    func onlyACancellationInACrowdIsRemembered(
        row: (version: ZooKeeperClient.BehaviorVersion, waiters: Int, isRemembered: Bool), takesTurns: Bool
    ) async throws {
        try await withQueue(of: row.waiters, row.version, takesTurns: takesTurns) { lock, _ in
            let isQueued = Promise<Void>()
            let call = Task { try await lock.acquire { _ in isQueued.resolve(()) } }
            await isQueued.value()
            // This response follows the handling of the listing.
            _ = try await lock.client.exists(.root)
            call.cancel()
            _ = await call.result
            #expect(lock.client.currentSession?.services.cancellations.withLock { !$0.isEmpty } == row.isRemembered)
        }
    }

    @Test(arguments: [false, true]) func patientCallRejoinsAndGetsTheLock(takesTurns: Bool) async throws {
        try await withQueue(of: 4, .v4, takesTurns: takesTurns) { lock, release in
            lock.queue.recordCancellation(waitingSince: .now - .seconds(6))
            let nodes = Recorder<NodePath>()
            let call = Task { try await lock.acquire { nodes.append($0.node) } }
            try await waitUntil { Set(nodes.all).count == 2 }
            await release()
            try await call.value.release()
            #expect(Set(nodes.all).count == 2)
            try await waitForChildren(of: lock.path, lock.client, count: 0)
        }
    }
}
