import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

@Suite(.lightweight) struct SchedulingDelayToleranceTests {
    private struct Outcome: Equatable {
        var attempts: Int
        /// The number of issues that would have failed the test.
        var failures: Int
    }

    /// Runs `body` as a test with the trait.
    private func outcome(
        isStalled: Bool = true, _ body: @Sendable (_ attempt: Int) async throws -> Void
    ) async throws -> Outcome {
        let (attempts, failures) = (Counter(), Counter())
        let trait = SchedulingDelayTolerance(limit: .seconds(isStalled ? -1 : 86_400), report: { _ in })
        let test = try #require(Test.current)
        try await withKnownIssue("the test fails on purpose", isIntermittent: true) {
            try await trait.provideScope(for: test, testCase: .current) { try await body(attempts.add()) }
        } matching: { _ in
            failures.add()
            return true
        }
        return Outcome(attempts: attempts.value, failures: failures.value)
    }

    @Test(arguments: [false, true]) func overlapDuringAStallFailsTheFirstAttempt(isAlsoLate: Bool) async throws {
        let outcome = try await outcome { _ in
            #expect(!isAlsoLate, .timing)
            let ensemble = MemoryEnsemble()
            let configuration = MemoryEnsemble.testConfiguration
            try await ensemble.with(configuration) { client in
                let first = try await client.lock("/lock").acquire()
                try await ensemble.disconnect(client)
                try await ensemble.expireSession(of: client)
                try await ensemble.with(configuration) { other in
                    try await other.lock("/lock").withLock { second in #expect(!first.isHeld || !second.isHeld) }
                }
                try await ensemble.reconnect(client)
                await first.release()
            }
        }
        #expect(outcome == Outcome(attempts: 1, failures: 1))
    }

    @Test(arguments: [false, true]) func latenessIsExcusedOnlyDuringAStall(isStalled: Bool) async throws {
        let outcome = try await outcome(isStalled: isStalled) { try #require($0 > 1, .timing("attempt \($0)")) }
        #expect(outcome == (isStalled ? Outcome(attempts: 2, failures: 0) : Outcome(attempts: 1, failures: 1)))
    }

    @Test(.runsInOwnProcess) func latenessInAChildProcessIsExcused() async throws {
        let outcome = try await outcome {
            if $0 == 1 { await #expect(processExitsWith: .success) { Issue.record(.timing) } }
        }
        #expect(outcome == Outcome(attempts: 2, failures: 0))
    }

    @Test func latenessFailsTheLastAttempt() async throws {
        let outcome = try await outcome { _ in try await waitUntil(within: .zero) { false } }
        #expect(outcome == Outcome(attempts: 6, failures: 1))
    }

    @Test(arguments: [LossReason.leaseExpired, .nodeDeleted])
    func lossIsExcusedOnlyIfAStallCanCauseIt(reason: LossReason) async throws {
        let outcome = try await outcome {
            if $0 == 1 { throw LockError.lost(.root, reason, token: FencingToken(rawValue: 1)) }
        }
        let isExcused = reason == .leaseExpired
        #expect(outcome == (isExcused ? Outcome(attempts: 2, failures: 0) : Outcome(attempts: 1, failures: 1)))
    }
}
