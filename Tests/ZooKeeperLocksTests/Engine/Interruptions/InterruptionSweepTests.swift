import Foundation
import TestSupport
import Testing

/// Interrupts each ``SweptCall`` at each of its requests, over the real drivers; see ``InterruptedRun``.
///
/// A case mostly waits for the library's own timers, so many run concurrently. A slow machine can change the order of the
/// steps, but the checks hold for every order.
@Suite(.lightweight) struct InterruptionSweepTests {
    private static let concurrentCases = 120

    /// The steps are coprime with the number of faults, so that a sample has every kind.
    @Test func sampledInterruptionsViolateNoInvariant() async throws {
        try await sweep(SweptCall.all, oneIn: TestSelection.size(13, quick: 101))
    }

    /// Waiters can be directly behind the change only if it has had to wait itself.
    @Test(.costly) func interruptedChangeOfStripesViolatesNoInvariant() async throws {
        try await sweep(SweptCall.changesOfStripes, contention: [true])
    }

    /// `SWEPT_CALLS` selects the calls whose names begin with its value.
    @Test(.costly) func everyInterruptionViolatesNoInvariant() async throws {
        let prefix = ProcessInfo.processInfo.environment["SWEPT_CALLS"] ?? ""
        try await sweep(SweptCall.all.filter { $0.name.hasPrefix(prefix) })
    }

    private func sweep(_ calls: [SweptCall], contention: [Bool] = [true, false], oneIn step: Int = 1) async throws {
        var cases: [InterruptedRun.Case] = []
        for call in calls {
            for isContended in contention { cases += try await self.cases(of: call, isContended: isContended) }
        }
        let sample = stride(from: 0, to: cases.count, by: step).map { cases[$0] }

        let interrupted = Counter()
        try await withThrowingTaskGroup(of: Void.self) { group in
            for (index, next) in sample.enumerated() {
                if index >= Self.concurrentCases { try await group.next() }
                group.addTask {
                    let result = try await InterruptedRun.perform(next)
                    if result.wasInterrupted { interrupted.add() }
                }
            }
            try await group.waitForAll()
        }
        print("interrupted \(interrupted.value) of \(sample.count) cases")
        // The number of requests varies a little between runs, so a few cases can end before their fault.
        #expect(interrupted.value > sample.count / 2)
    }

    /// Counts the requests of a run without a fault, and returns a case for each fault at each request.
    private func cases(of call: SweptCall, isContended: Bool) async throws -> [InterruptedRun.Case] {
        let control = try await InterruptedRun.perform(.init(call: call, isContended: isContended))
        #expect(control.requests > 0, "\(call.name)")
        return (0..<control.requests).flatMap(InterruptedRun.Fault.all).map {
            InterruptedRun.Case(call: call, isContended: isContended, fault: $0)
        }
    }
}
