import Testing
import ZooKeeperLocks

@testable import ZooKeeperFaultKit

/// Tests the statistics in a verdict.
@Suite struct HistoryStatisticsTests {
    @Test func `The longest gap counts only time with a waiter and no holder`() throws {
        let verdict = try verdict {
            // The lock is free for 100 ms, but there is no waiter.
            $0.granted("a", 10, at: 0)
            try $0.releases("a", at: 10)
            // The lock is free with waiters for 40 ms, and later for 5 ms.
            try $0.enters("b", 11, at: 110)
            try $0.enters("c", 12, at: 130)
            $0.granted("b", 11, at: 150)
            try $0.releases("b", at: 160)
            $0.granted("c", 12, at: 165)
            try $0.releases("c", at: 170)
        }
        #expect(verdict.longestGap == .milliseconds(40))
    }

    @Test func `The minimum and median margins are computed and printed`() {
        var verdict = HistoryVerdict()
        verdict.margins = [3, -1, 7, 5].map { .init("w", .milliseconds($0 * 100)) }
        #expect(verdict.smallestMargin == .milliseconds(-100))
        #expect(verdict.medianMargin == .milliseconds(300))
        verdict.margins.append(.init("w", .milliseconds(400)))
        #expect(verdict.medianMargin == .milliseconds(400))
        verdict.violations = [.fifo("a", overtaking: "b")]
        #expect(
            verdict.description == """
                0 grants, violations: 1
                  a was granted the lock while b waited ahead of it
                5 cancellations, from the end of the body to the deletion of the znode: at least -100 ms, median 400 ms
                """)
    }
}
