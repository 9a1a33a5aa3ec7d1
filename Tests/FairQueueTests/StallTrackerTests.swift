import Testing

@testable import fair_queue

struct StallTrackerTests {
    private func tracker(killedAt kill: Int? = nil, _ build: (inout HistoryBuilder) -> Void) -> StallTracker {
        var builder = HistoryBuilder()
        build(&builder)
        var tracker = StallTracker(hold: .milliseconds(100))
        if let kill { tracker.leaderKilled(at: HistoryBuilder.instant(kill)) }
        for event in builder.events { tracker.add(event) }
        return tracker
    }

    @Test func noStallIsMeasuredWithoutLeaderKill() {
        let tracker = tracker { $0.turn(1, 10, queued: 0, acquired: 5000, released: 9000) }
        #expect(tracker.longest == nil)
        #expect(tracker.current(at: HistoryBuilder.instant(20_000)) == .zero)
    }

    @Test func plannedHoldTimeIsNotAStall() {
        let tracker = tracker(killedAt: 150) {
            $0.acquired(1, 10, at: 100)
            $0.released(1, 10, at: 200)
            $0.acquired(2, 11, at: 700)
            $0.released(2, 11, at: 800)
        }
        // Only the time from the release to the next acquisition counts, not the two holds.
        #expect(tracker.longest == .milliseconds(500))
    }

    @Test func holdBeyondPlannedTimeIsAStall() {
        let tracker = tracker(killedAt: 150) {
            $0.acquired(1, 10, at: 100)
            $0.released(1, 10, at: 450)
        }
        #expect(tracker.longest == .milliseconds(250))
    }

    @Test func cancellationEndsPlannedHoldTime() {
        let tracker = tracker(killedAt: 150) {
            $0.acquired(1, 10, at: 100)
            $0.cancelled(1, 10, at: 180)
            $0.acquired(2, 11, at: 480)
        }
        #expect(tracker.longest == .milliseconds(300))
    }

    @Test func timeBeforeKillIsIgnored() {
        let tracker = tracker(killedAt: 5000) {
            $0.acquired(1, 10, at: 0)
            $0.released(1, 10, at: 1000)
            $0.acquired(2, 11, at: 5010)
        }
        #expect(tracker.longest == .milliseconds(10))
    }

    @Test func longestStallIsReported() {
        let tracker = tracker(killedAt: 0) {
            $0.turn(1, 10, queued: 0, acquired: 20, released: 120)
            $0.turn(2, 11, queued: 0, acquired: 420, released: 520)
            $0.turn(3, 12, queued: 0, acquired: 530, released: 630)
        }
        #expect(tracker.longest == .milliseconds(300))
    }

    @Test func queueingDoesNotEndStall() {
        let tracker = tracker(killedAt: 0) {
            $0.queued(1, 10, at: 200)
            $0.acquired(1, 10, at: 300)
        }
        #expect(tracker.longest == .milliseconds(300))
    }

    /// The two workers in a handover report concurrently, so their events can arrive out of order.
    @Test func outOfOrderEventIsIgnored() {
        let tracker = tracker(killedAt: 0) {
            $0.acquired(1, 10, at: 10)
            $0.acquired(2, 11, at: 111)
            $0.released(1, 10, at: 110)
            $0.released(2, 11, at: 211)
        }
        #expect(tracker.longest == .milliseconds(10))
    }

    @Test func currentStallGrowsWithoutProgress() {
        let tracker = tracker(killedAt: 50) { $0.acquired(1, 10, at: 0) }
        #expect(tracker.longest == nil)
        #expect(tracker.current(at: HistoryBuilder.instant(90)) == .zero)
        #expect(tracker.current(at: HistoryBuilder.instant(350)) == .milliseconds(250))
    }
}
