import Testing
import ZooKeeper
import _ZooKeeperMutex

/// A trait for timing-sensitive tests, which are expected to pass only when threads and tasks are scheduled promptly.
///
/// If the test fails while the scheduling delay exceeded the limit, the failure reflects the machine's load rather than
/// the code. The failure is then printed and recorded as a known issue, and the test is retried. The last attempt
/// counts regardless of the delay.
package struct SchedulingDelayTolerance: TestTrait, SuiteTrait, TestScoping {
    fileprivate let limit: Duration
    private static let attempts = 6

    package var isRecursive: Bool { true }

    package func provideScope(
        for test: Test, testCase: Test.Case?, performing function: @Sendable () async throws -> Void
    ) async throws {
        // Apply the trait to each test case, not to the enclosing suite.
        guard testCase != nil else { return try await function() }
        for attempt in 1..<Self.attempts {
            let (monitor, excused) = (SchedulingDelayMonitor(), Counter())
            try await withKnownIssue("scheduling delay exceeded the limit", isIntermittent: true) {
                try await function()
            } matching: { _ in
                let worst = monitor.worst
                guard worst > limit else {
                    print("\(test.name) failed, although the longest scheduling delay was only \(worst)")
                    return false
                }
                excused.add()
                return true
            }
            monitor.stop()
            guard excused.value > 0 else { return }
            print(
                "\(test.name): attempt \(attempt) is inconclusive; the scheduling delay was \(monitor.worst),",
                "but the test tolerates only \(limit)")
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
