import Testing

@testable import fair_queue

struct SummaryTests {
    private func summary(
        _ plan: Plan,
        bound: Duration = .milliseconds(100),
        interruptedAt: Int? = nil,
        _ build: (inout HistoryBuilder) -> Void
    ) -> Summary {
        var builder = HistoryBuilder()
        build(&builder)
        return Summary(
            builder.history,
            of: plan,
            recoveryBound: bound,
            start: HistoryBuilder.start,
            interruption: interruptedAt.map(HistoryBuilder.instant)
        )
    }

    private let two = Plan(workers: 2, rounds: 1)
    private let crash = Plan(workers: 2, rounds: 1, crashRound: 1)

    @Test func validRunPasses() {
        let summary = summary(two) {
            $0.turn(1, 10, queued: 0, acquired: 1, released: 5)
            $0.turn(2, 11, queued: 1, acquired: 6, released: 9)
        }
        #expect(summary.passed)
        #expect(summary.acquisitions == 2)
        #expect(summary.median == .milliseconds(1))
        #expect(summary.p99 == .milliseconds(5))
        #expect(summary.elapsed == .milliseconds(9))
        #expect(summary.recovery == nil)
    }

    @Test func runWithoutAcquisitionsFails() {
        #expect(summary(two) { _ in }.problems == ["0 acquisitions instead of 2"])
    }

    @Test func failedWorkerOrLostLeaseFailsRun() {
        let failed = summary(two) {
            $0.turn(1, 10, queued: 0, acquired: 1, released: 5)
            $0.add(2, at: 6, .failed("no server"))
        }
        #expect(failed.problems == ["1 worker failed", "1 acquisition instead of 2"])
        let lost = summary(two) {
            $0.turn(1, 10, queued: 0, acquired: 1, released: 5)
            $0.acquired(2, 11, at: 6)
            $0.add(2, at: 7, .lost(HistoryBuilder.place(11), held: .milliseconds(1)))
        }
        #expect(lost.problems == ["1 lease lost while held"])
    }

    @Test func everyViolatedRuleIsReported() {
        let summary = summary(two) {
            $0.turn(1, 10, queued: 0, acquired: 6, released: 9)
            $0.turn(2, 11, queued: 1, acquired: 2, released: 7)
        }
        #expect(
            summary.problems == [
                "1 acquisition out of order", "1 overlap between holders", "tokens did not increase",
            ]
        )
    }

    @Test(arguments: [(100, true), (101, false)])
    func recoveryIsMeasuredFromKill(_ milliseconds: Int, _ isInTime: Bool) {
        let summary = summary(crash) {
            $0.queued(1, 10, at: 0)
            $0.acquired(1, 10, at: 0)
            $0.crashed(1, 10, killed: 20, exited: 25)
            $0.turn(2, 11, queued: 1, acquired: 20 + milliseconds, released: 300)
        }
        #expect(summary.recovery == .milliseconds(milliseconds))
        #expect(summary.crashes == 1)
        #expect(summary.passed == isInTime)
    }

    @Test func runFailsIfPlannedCrashDoesNotHappen() {
        let summary = summary(crash) {
            $0.turn(1, 10, queued: 0, acquired: 1, released: 5)
            $0.turn(2, 11, queued: 1, acquired: 6, released: 9)
        }
        #expect(summary.problems == ["no worker crashed"])
    }

    @Test func runFailsWithoutAcquisitionAfterCrash() {
        let summary = summary(crash) {
            $0.acquired(1, 10, at: 0)
            $0.crashed(1, 10, killed: 20, exited: 25)
        }
        #expect(summary.problems.contains("no worker acquired the lock after the crash"))
    }

    private let leaderKill = Plan(workers: 2, rounds: 1, hold: .milliseconds(10), leaderKillTurn: 1)

    @Test func stallAfterLeaderKillIsNotAViolation() {
        let summary = summary(leaderKill) {
            $0.turn(1, 10, queued: 0, acquired: 1, released: 11)
            $0.ensemble(3, at: 5, .leaderKilled)
            $0.ensemble(1, at: 900, .leaderElected)
            $0.turn(2, 11, queued: 1, acquired: 5011, released: 5021)
        }
        #expect(summary.passed)
        #expect(summary.killedLeaders == [3])
        #expect(summary.pause == .seconds(5))
        #expect(summary.verdict == FairnessChecker.Verdict())
    }

    @Test func runFailsUnlessLeaderIsKilledAndQueueResumes() {
        let none = summary(leaderKill) {
            $0.turn(1, 10, queued: 0, acquired: 1, released: 11)
            $0.turn(2, 11, queued: 1, acquired: 12, released: 22)
        }
        #expect(none.problems == ["no leader was killed"])
        #expect(none.pause == nil)
        let late = summary(leaderKill) {
            $0.turn(1, 10, queued: 0, acquired: 1, released: 11)
            $0.turn(2, 11, queued: 1, acquired: 12, released: 22)
            $0.ensemble(3, at: 23, .leaderKilled)
        }
        #expect(late.problems == ["the queue did not resume after the leader was killed"])
        let failed = summary(leaderKill) {
            $0.turn(1, 10, queued: 0, acquired: 1, released: 11)
            $0.ensemble(3, at: 5, .leaderKilled)
            $0.turn(2, 11, queued: 1, acquired: 12, released: 22)
            $0.ensemble(3, at: 30, .memberFailed("no port"))
        }
        #expect(failed.problems == ["server 3: no port"])
    }

    private let partition = Plan(workers: 2, rounds: 1, partitionRound: 1)

    /// Summarizes a run of two turns in which the first holder is partitioned at time 5.
    private func partitionedRun(stopped: Int = 100, deletedAt: Int? = 512) -> Summary {
        summary(partition) {
            $0.queued(1, 10, at: 0)
            $0.acquired(1, 10, at: 1)
            $0.ensemble(3, at: 5, .followerCutOff)
            $0.cancelled(1, 10, at: stopped)
            if let deletedAt { $0.holderNodeDeleted(2, 1, 10, stopped: stopped, at: deletedAt) }
            $0.turn(2, 11, queued: 1, acquired: 515, released: 520)
        }
    }

    @Test func turnCancelledInTimeCountsAsAcquisition() {
        let summary = partitionedRun()
        #expect(summary.passed)
        #expect(summary.verdict == FairnessChecker.Verdict())
        #expect(summary.acquisitions == 2)
        #expect(summary.partitionedMembers == [3])
        #expect(summary.cancelled == 1)
        #expect(summary.losses == 0)
        #expect(summary.margin == .milliseconds(412))
        #expect(Plan(workers: 6, rounds: 3, partitionRound: 2).acquisitions == 18)
    }

    @Test func holderThatStopsTooLateFailsRun() {
        // The holder stops before the next worker acquires the lock, but after its znode was deleted.
        #expect(
            partitionedRun(stopped: 514).problems == ["the session expired 2 ms before the holder stopped"]
        )
        #expect(partitionedRun(stopped: 512).problems == ["the session expired 0 s before the holder stopped"])
    }

    @Test func runFailsUnlessPlannedPartitionIsObserved() {
        #expect(partitionedRun(deletedAt: nil).problems == ["the leader was not seen to delete the holder's znode"])
        func finished(_ build: (inout HistoryBuilder) -> Void) -> [String] {
            summary(partition) {
                $0.turn(1, 10, queued: 0, acquired: 1, released: 11)
                build(&$0)
                $0.turn(2, 11, queued: 1, acquired: 12, released: 22)
            }.problems
        }
        #expect(finished { _ in } == ["no follower was partitioned"])
        #expect(
            finished { $0.ensemble(3, at: 5, .followerCutOff) }
                == ["the partitioned holder was not notified to stop"]
        )
    }

    @Test func eventsAfterInterruptionAreIgnored() {
        let summary = summary(two, interruptedAt: 5) {
            $0.queued(1, 10, at: 0)
            $0.turn(2, 11, queued: 1, acquired: 6, released: 7)
        }
        #expect(summary.isInterrupted)
        #expect(summary.passed)
        #expect(summary.acquisitions == 0)
    }

    @Test func expectedAcquisitionsExcludeRoundsAfterCrash() {
        #expect(Plan(workers: 6, rounds: 3, crashRound: 2).acquisitions == 17)
        #expect(Plan(workers: 6, rounds: 3).acquisitions == 18)
    }

    @Test func percentilesUseNearestRank() {
        #expect(Percentile.of([Int](), 50) == nil)
        #expect(Percentile.of([7], 99) == 7)
        #expect(Percentile.of([3, 1, 2], 50) == 2)
        #expect(Percentile.of([4, 3, 2, 1], 50) == 2)
        #expect(Percentile.of(Array(1...100), 99) == 99)
        #expect(Percentile.of(Array(1...101), 99) == 100)
        #expect(Percentile.of([1, 2], 0) == 1)
    }
}
