import Glibc
import Testing

@testable import zklock

@Suite struct BackgroundWorkTests {
    @Test(arguments: [SIGINT, SIGTERM, SIGWINCH]) func requestToStopInterruptsTheWork(signal: Int32) {
        var work = BackgroundWork()
        work.received(signal, stopSignal: SIGWINCH)
        work.processExited(WaitStatus(0))
        #expect(work.interruption == signal)
    }

    @Test(arguments: [SIGHUP, 129 << 8, 1 << 8])
    func otherSignalInterruptsTheWorkOnlyIfAProcessThenFails(status: Int32) {
        var work = BackgroundWork()
        work.processExited(WaitStatus(status))
        work.received(SIGHUP, stopSignal: SIGTERM)
        work.processExited(WaitStatus(0))
        #expect(work.interruption == nil)
        work.processExited(WaitStatus(status))
        #expect(work.interruption == SIGHUP)
    }

    @Test(arguments: [SIGCONT, SIGURG, SIGWINCH]) func harmlessSignalNeverInterruptsTheWork(signal: Int32) {
        var work = BackgroundWork()
        work.received(signal, stopSignal: SIGTERM)
        work.processExited(WaitStatus(1 << 8))
        #expect(work.interruption == nil)
    }
}
