import Testing
import ZooKeeper
import _ZooKeeperMutex

/// A trait for timing-sensitive tests, which are expected to pass only when threads and tasks are scheduled promptly.
///
/// After a scheduling delay above the limit, the trait excuses lateness: expectations with the comment `.timing`,
/// timeouts, and expired leases or sessions. It records them as known issues and repeats the test. Any other issue fails
/// the test without a further attempt, because a stall is also when races appear. The last attempt excuses nothing.
package struct SchedulingDelayTolerance: TestTrait, SuiteTrait, TestScoping {
    private let limit: Duration
    private let report: @Sendable (String) -> Void
    private static let attempts = 6

    package init(limit: Duration, report: @escaping @Sendable (String) -> Void = { print($0) }) {
        (self.limit, self.report) = (limit, report)
    }

    package var isRecursive: Bool { true }

    package func provideScope(
        for test: Test, testCase: Test.Case?, performing function: @Sendable () async throws -> Void
    ) async throws {
        // Apply the trait to each test case, not to the enclosing suite.
        guard testCase != nil else { return try await function() }
        for attempt in 1..<Self.attempts {
            let (monitor, excused, failures) = (SchedulingDelayMonitor(), Counter(), Counter())
            defer { monitor.stop() }
            try await withKnownIssue("scheduling delay exceeded the limit", isIntermittent: true) {
                try await function()
            } matching: { issue in
                let isExcused = issue.canResultFromLateness && monitor.worst > limit
                (isExcused ? excused : failures).add()
                if !isExcused { report("\(test.name) failed; the longest scheduling delay was \(monitor.worst)") }
                return isExcused
            }
            guard excused.value > 0, failures.value == 0 else { return }
            report(
                "\(test.name): attempt \(attempt) is inconclusive; the scheduling delay was \(monitor.worst), "
                    + "but the test tolerates only \(limit)")
        }
        try await function()
    }
}

extension Trait where Self == SchedulingDelayTolerance {
    /// - Parameter limit: The longest scheduling delay that the test tolerates. Use the test's total slack divided by
    ///   the number of threads or tasks that must run one after another.
    package static func toleratesSchedulingDelay(upTo limit: Duration) -> SchedulingDelayTolerance {
        .init(limit: limit)
    }
}
