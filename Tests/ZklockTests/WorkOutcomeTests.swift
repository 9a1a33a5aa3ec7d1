import Glibc
import Testing

@testable import zklock

@Suite struct WorkOutcomeTests {
    @Test(arguments: [SIGINT, SIGTERM, SIGWINCH, SIGUSR2]) func requestToStopLeavesTheWorkUnfinished(signal: Int32) {
        let outer = WorkOutcome(stopSignal: SIGUSR2)
        var work = WorkOutcome(stopSignal: SIGWINCH, enclosing: outer.variableValue, waitsForAll: true)
        work.received(signal)
        work.backgroundProcessExited(status: 0)
        #expect(work.stopRequest == signal)
    }

    @Test func stopSignalOfARunThatHasEndedIsIgnored() {
        #expect(WorkOutcome(enclosing: "\(pid_t.max) \(SIGHUP)").stopSignals == [SIGINT, SIGTERM])
    }

    @Test(arguments: [SIGHUP, 129 << 8], [false, true])
    func anotherProcessCountsOnlyIfItIsAwaitedAndAForwardedSignalKillsIt(status: Int32, waitsForAll: Bool) {
        var work = WorkOutcome(waitsForAll: waitsForAll)
        work.backgroundProcessExited(status: status)
        work.received(SIGHUP)
        for other in [0, 1 << 8, SIGTERM] { work.backgroundProcessExited(status: other) }
        #expect(work.stopRequest == nil)
        work.backgroundProcessExited(status: status)
        #expect(work.stopRequest == (waitsForAll ? SIGHUP : nil))
    }
}
