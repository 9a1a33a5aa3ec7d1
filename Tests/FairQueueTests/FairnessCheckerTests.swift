import TestSupport
import Testing

@testable import fair_queue

struct FairnessCheckerTests {
    private func verdict(_ build: (inout HistoryBuilder) -> Void) -> FairnessChecker.Verdict {
        var builder = HistoryBuilder()
        build(&builder)
        let verdict = FairnessChecker.verdict(on: builder.events)
        // The verdict depends on when events happened, not on the order in which they were received.
        #expect(FairnessChecker.verdict(on: builder.events.reversed()) == verdict)
        return verdict
    }

    @Test func validHistoryPasses() {
        let verdict = verdict {
            $0.turn(1, 10, queued: 0, acquired: 1, released: 5)
            $0.turn(2, 11, queued: 1, acquired: 6, released: 9)
            $0.turn(1, 12, queued: 7, acquired: 10, released: 12, round: 2)
        }
        #expect(verdict == FairnessChecker.Verdict(fifoViolations: 0, overlaps: 0, tokensRising: true))
    }

    @Test func emptyHistoryPasses() {
        #expect(FairnessChecker.verdict(on: []) == FairnessChecker.Verdict())
    }

    @Test func overtakingIsDetected() {
        let verdict = verdict {
            $0.turn(1, 10, queued: 0, acquired: 6, released: 9)
            $0.turn(2, 11, queued: 1, acquired: 2, released: 5)
        }
        #expect(verdict == FairnessChecker.Verdict(fifoViolations: 1, overlaps: 0, tokensRising: false))
    }

    @Test func eachOvertakingAcquisitionIsCounted() {
        let verdict = verdict {
            $0.turn(1, 10, queued: 0, acquired: 10, released: 11)
            $0.turn(2, 11, queued: 1, acquired: 2, released: 3)
            $0.turn(3, 12, queued: 1, acquired: 4, released: 5)
        }
        #expect(verdict.fifoViolations == 2)
    }

    @Test func overtakingWaiterThatNeverAcquiresIsDetected() {
        let verdict = verdict {
            $0.queued(1, 10, at: 0)
            $0.turn(2, 11, queued: 1, acquired: 2, released: 3)
        }
        #expect(verdict == FairnessChecker.Verdict(fifoViolations: 1, overlaps: 0, tokensRising: true))
    }

    @Test func laterWaiterIsNotCountedAsOvertaken() {
        let verdict = verdict {
            $0.turn(1, 10, queued: 0, acquired: 2, released: 3)
            $0.queued(2, 11, at: 1)
        }
        #expect(verdict == FairnessChecker.Verdict())
    }

    /// A `queued` event may arrive late, but the contender's token still shows that it came first.
    @Test func overtakingIsDetectedWithoutQueuedEvent() {
        let verdict = verdict {
            $0.turn(2, 11, queued: 1, acquired: 2, released: 3)
            $0.acquired(1, 10, at: 4)
            $0.released(1, 10, at: 5)
        }
        #expect(verdict == FairnessChecker.Verdict(fifoViolations: 1, overlaps: 0, tokensRising: false))
    }

    @Test func waiterWithExpiredSessionIsNotCountedAsOvertaken() {
        let verdict = verdict {
            $0.queued(1, 10, at: 0)
            $0.turn(2, 11, queued: 1, acquired: 20, released: 21)
            // Worker 1's session expired at some time before 20, so it queues again.
            $0.turn(1, 14, queued: 25, acquired: 26, released: 27)
        }
        #expect(verdict == FairnessChecker.Verdict())
    }

    @Test func failedWaiterIsNotCountedAsOvertaken() {
        let verdict = verdict {
            $0.queued(1, 10, at: 0)
            $0.turn(2, 11, queued: 1, acquired: 3, released: 5)
            $0.add(1, at: 4, .failed("its server was gone"))
        }
        #expect(verdict == FairnessChecker.Verdict())
    }

    @Test func concurrentHoldersAreDetected() {
        let verdict = verdict {
            $0.turn(1, 10, queued: 0, acquired: 1, released: 5)
            $0.turn(2, 11, queued: 1, acquired: 4, released: 6)
        }
        #expect(verdict == FairnessChecker.Verdict(fifoViolations: 0, overlaps: 1, tokensRising: true))
    }

    @Test func eachOverlappingPairIsCounted() {
        let verdict = verdict {
            for worker in 1...3 { $0.turn(worker, Int64(worker), queued: 0, acquired: worker, released: 10) }
        }
        #expect(verdict.overlaps == 3)
    }

    @Test func zeroLengthHoldInsideAnotherIsAnOverlap() {
        let verdict = verdict {
            $0.turn(1, 10, queued: 0, acquired: 1, released: 9)
            $0.turn(2, 11, queued: 1, acquired: 5, released: 5)
        }
        #expect(verdict.overlaps == 1)
    }

    @Test func instantHandoverIsNotAnOverlap() {
        let verdict = verdict {
            $0.turn(1, 10, queued: 0, acquired: 1, released: 5)
            $0.turn(2, 11, queued: 1, acquired: 5, released: 6)
        }
        #expect(verdict.overlaps == 0)
    }

    @Test func unfinishedHoldOverlapsAllLaterHolds() {
        let verdict = verdict {
            $0.acquired(1, 10, at: 1)
            $0.turn(2, 11, queued: 1, acquired: 50, released: 51)
            $0.turn(3, 12, queued: 1, acquired: 60, released: 61)
        }
        #expect(verdict.overlaps == 2)
    }

    @Test func releaseByAnotherWorkerDoesNotEndHold() {
        let verdict = verdict {
            $0.acquired(1, 10, at: 1)
            $0.released(2, 10, at: 2)
            $0.turn(3, 12, queued: 1, acquired: 3, released: 4)
        }
        #expect(verdict.overlaps == 1)
    }

    @Test func crashedHoldLastsUntilProcessExits() {
        func builder(nextAcquired: Int) -> FairnessChecker.Verdict {
            verdict {
                $0.queued(1, 10, at: 0)
                $0.acquired(1, 10, at: 1)
                $0.crashed(1, 10, killed: 5, exited: 8)
                $0.turn(2, 11, queued: 1, acquired: nextAcquired, released: 20)
            }
        }
        #expect(builder(nextAcquired: 7) == FairnessChecker.Verdict(fifoViolations: 0, overlaps: 1, tokensRising: true))
        #expect(builder(nextAcquired: 8) == FairnessChecker.Verdict())
    }

    @Test func lostLeaseCountsAsHeldUntilLossIsReported() {
        let verdict = verdict {
            $0.acquired(1, 10, at: 1)
            $0.add(1, at: 9, .lost(HistoryBuilder.place(10), held: .zero))
            $0.turn(2, 11, queued: 1, acquired: 5, released: 6)
        }
        #expect(verdict.overlaps == 1)
    }

    @Test func partitionedHoldLastsUntilHolderStops() {
        func verdict(nextAcquired: Int) -> FairnessChecker.Verdict {
            self.verdict {
                $0.queued(1, 10, at: 0)
                $0.acquired(1, 10, at: 1)
                $0.cancelled(1, 10, at: 8)
                $0.turn(2, 11, queued: 1, acquired: nextAcquired, released: 20)
                // The worker rejoins at the back of the queue.
                $0.turn(1, 15, queued: 18, acquired: 21, released: 22, round: 2)
            }
        }
        #expect(verdict(nextAcquired: 7) == FairnessChecker.Verdict(fifoViolations: 0, overlaps: 1, tokensRising: true))
        #expect(verdict(nextAcquired: 8) == FairnessChecker.Verdict())
    }

    @Test func duplicateTokenIsNotIncreasing() {
        let verdict = verdict {
            $0.turn(1, 10, queued: 0, acquired: 1, released: 2)
            $0.turn(2, 10, queued: 1, acquired: 3, released: 4)
        }
        #expect(!verdict.tokensRising)
    }

    /// The checker must not compare every pair of turns.
    @Test(.cpuBound) func longHistoryIsCheckedQuickly() {
        expectLinearCost(upTo: 50_000, checkFairHistory)
    }

    private func checkFairHistory(turns: Int) {
        var builder = HistoryBuilder()
        for turn in 0..<turns {
            builder.turn(
                turn % 100 + 1,
                Int64(turn),
                queued: max(0, turn * 10 - 990),
                acquired: turn * 10,
                released: turn * 10 + 9
            )
        }
        #expect(FairnessChecker.verdict(on: builder.events) == FairnessChecker.Verdict())
    }
}
