import TestSupport
import Testing

@testable import ZooKeeper

// These tests run against the Linux implementations by default, and against the portable ones in `Tests/Checks/portable`.

/// Runs blocking code on a new thread and returns its result.
private func onThread<Value: Sendable>(
    named name: String = "test", _ body: @escaping @Sendable () -> Value
) async -> Value {
    let result = Promise<Value>()
    DetachedThread.start(name) { result.resolve(body()) }
    return await result.value()
}

@Suite(.lightweight) struct LatchTests {
    @Test func eachOpenEndsOneWait() async {
        let latch = Latch()
        latch.open()
        latch.open()
        let thirdWait = await onThread {
            latch.wait()
            latch.wait(atMost: .seconds(3600))
            return ContinuousClock().measure { latch.wait(atMost: .milliseconds(50)) }
        }
        #expect(thirdWait >= .milliseconds(49))
    }

    @Test func waitBlocksUntilAnotherThreadOpensTheLatch() async {
        let (latch, start) = (Latch(), ContinuousClock.now)
        TimerThread.shared.schedule(at: start + .milliseconds(50)) { latch.open() }
        let end = await onThread {
            latch.wait()
            return ContinuousClock.now
        }
        #expect(end - start >= .milliseconds(50))
    }

    @Test func waitWithZeroLimitReturns() async {
        await onThread { Latch().wait(atMost: .zero) }
    }
}

@Suite(.lightweight) struct DeadlineTimerTests {
    /// Waits on `timer` until `deadline` has passed, and returns how many times the wait ended.
    private func wait(for timer: DeadlineTimer, until deadline: ContinuousClock.Instant) async -> Int {
        await onThread {
            var wakeups = 0
            repeat {
                timer.wait()
                wakeups += 1
            } while ContinuousClock.now < deadline
            return wakeups
        }
    }

    /// The longest delay exceeds the interval at which the portable timer checks the clock.
    @Test(arguments: [Duration.zero, .milliseconds(30), .milliseconds(1100)])
    func waitReturnsOnceAtTheDeadline(delay: Duration) async throws {
        let timer = try #require(DeadlineTimer.make())
        let deadline = ContinuousClock.now + delay
        timer.arm(after: delay)
        #expect(await wait(for: timer, until: deadline) == 1)
    }

    @Test func earlierDeadlineShortensWaitInProgress() async throws {
        let timer = try #require(DeadlineTimer.make())
        let later = ContinuousClock.now + .milliseconds(50)
        timer.arm(after: .seconds(3600))
        TimerThread.shared.schedule(at: later) { timer.arm(after: .milliseconds(1)) }
        #expect(await wait(for: timer, until: later) == 1)
    }

    @Test func laterDeadlineReplacesEarlierOne() async throws {
        let timer = try #require(DeadlineTimer.make())
        let deadline = ContinuousClock.now + .milliseconds(100)
        timer.arm(after: .milliseconds(1))
        timer.arm(after: .milliseconds(100))
        #expect(await wait(for: timer, until: deadline) == 1)
    }

    @Test func expiredTimerBlocksUntilItIsArmedAgain() async throws {
        let timer = try #require(DeadlineTimer.make())
        timer.arm(after: .zero)
        await onThread { timer.wait() }
        let later = ContinuousClock.now + .milliseconds(50)
        TimerThread.shared.schedule(at: later) { timer.arm(after: .zero) }
        #expect(await wait(for: timer, until: later) == 1)
    }
}

@Suite(.lightweight) struct DetachedThreadTests {
    @Test func bodyRunsOnThreadWithGivenName() async {
        #expect(await onThread(named: "zk-named") { CurrentThread.name } == "zk-named")
    }

    @Test func threadSlotHoldsSeparateValueForEachThread() async {
        let slot = ThreadSlot()
        let stored = await onThread {
            slot.pointer = UnsafeMutableRawPointer(bitPattern: 8)
            return Int(bitPattern: slot.pointer)
        }
        #expect(stored == 8)
        #expect(await onThread { slot.pointer == nil })
    }
}
