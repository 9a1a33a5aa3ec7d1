import Testing
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperLocks

@Suite struct DeferredWorkTests {
    @Test func itemRunsNoEarlierThanItsIntervalsEvenIfTheTimerIsAlreadyRunning() async {
        let (work, ran) = (DeferredWork(), Promise<Duration>())
        let keeper = work.schedule(afterIntervals: 100_000) {}
        defer { work.cancel(keeper) }
        work.schedule {
            let start = ContinuousClock.now
            work.schedule(afterIntervals: 3) { ran.resolve(.now - start) }
        }
        #expect(await ran.value() >= DeferredWork.interval * 3)
    }

    @Test func lateTimerRunsEveryItemWhoseTimeHasPassed() async {
        let (work, ran) = (DeferredWork(), Promise<Bool>())
        work.schedule {
            work.schedule(afterIntervals: 10) { ran.resolve(true) }
            work.schedule {
                // Delay the timer thread, as a throttled CPU would. The other item has then seen only two of its runs.
                Latch().wait(atMost: DeferredWork.interval * 20)
                work.schedule { ran.resolve(false) }
            }
        }
        #expect(await ran.value())
    }

    @Test func cancelledItemDoesNotRun() async {
        let (work, finished) = (DeferredWork(), Promise<Bool>())
        // On the timer thread, the item cannot become due before it is cancelled.
        work.schedule {
            work.cancel(work.schedule { finished.resolve(false) })
            work.schedule(afterIntervals: 2) { finished.resolve(true) }
        }
        #expect(await finished.value())
    }
}
