import Testing
import ZooKeeper

@testable import ZooKeeperLocks

@Suite struct WatchdogPolicyTests {
    private typealias Change = (inout WatchdogPolicy.Observation) -> Void

    private let start = Uptime.now
    private var policy = WatchdogPolicy()

    /// Decides for a lease that expires after 10 s, and has a stop margin of 2 s.
    private mutating func decide(at second: Int, _ change: Change) -> WatchdogPolicy.Decision {
        var lease = WatchdogPolicy.Observation(validUntil: start + .seconds(10), stopMargin: .seconds(2))
        change(&lease)
        return policy.decide(lease, at: start + .seconds(second))
    }

    private func kill(at second: Int, startsHeartbeats: Bool = false) -> WatchdogPolicy.Decision {
        .kill(at: start + .seconds(second), startsHeartbeats: startsHeartbeats)
    }

    private func lost(_ reason: LossReason, _ heartbeats: WatchdogPolicy.Heartbeats = .notStarted) -> Change {
        { ($0.loss, $0.heartbeats) = (reason, heartbeats) }
    }

    @Test mutating func eachStateHasTheDocumentedDeadline() {
        let table: [(state: Comment, now: Int, change: Change, expected: WatchdogPolicy.Decision)] = [
            ("held", 0, { _ in }, kill(at: 10)),
            ("past its limit", 0, lost(.heldTooLong), kill(at: 10, startsHeartbeats: true)),
            ("stopped by a shutdown", 0, lost(.clientClosed), kill(at: 10, startsHeartbeats: true)),
            ("renewed after a loss", 0, lost(.clientClosed, .forHolder), kill(at: 10)),
            ("expiring", 8, lost(.leaseExpired), kill(at: 10, startsHeartbeats: true)),
            ("inside the margin", 8, lost(.leaseExpired, .withoutHolder), kill(at: 10)),
            ("recovered", 7, lost(.leaseExpired, .withoutHolder), kill(at: 10, startsHeartbeats: true)),
            ("overdue while its work is recorded", 0, { $0.isOverdue = true }, kill(at: 10)),
            ("forcibly released", 0, { ($0.isOverdue, $0.isReleased) = (true, true) }, .killNow),
            ("abandoned by a shutdown", 0, { $0.isAbandoned = true }, .killNow),
            ("released", 1, { $0.isReleased = true }, kill(at: 3)),
            ("released just before the expiry", 9, { $0.isReleased = true }, kill(at: 10)),
            ("out of the queue", 1, { $0.hasLeftQueue = true }, kill(at: 3)),
            ("without a session", 1, { $0.hasSessionEnded = true }, kill(at: 3)),
            ("broken", 1, lost(.nodeDeleted), kill(at: 3)),
            ("broken after a loss", 1, lost(.clientClosed, .foundNodeMissing), kill(at: 3)),
        ]
        for row in table {
            policy = WatchdogPolicy()
            let decision = decide(at: row.now, row.change)
            #expect(decision == row.expected, row.state)
        }
    }

    @Test mutating func marginStartsOnceAndEndsIfADowngradeHasReplacedTheZnode() {
        let decisions = [
            decide(at: 0, lost(.clientClosed, .foundNodeMissing)),
            decide(at: 1, lost(.clientClosed, .foundNodeMissing)),
            decide(at: 1, lost(.clientClosed, .notStarted)),
            decide(at: 5, lost(.clientClosed, .foundNodeMissing)),
        ]
        #expect(decisions == [kill(at: 2), kill(at: 2), kill(at: 10, startsHeartbeats: true), kill(at: 7)])
    }
}
