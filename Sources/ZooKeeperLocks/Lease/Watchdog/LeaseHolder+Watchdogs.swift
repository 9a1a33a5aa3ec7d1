import Logging
import ZooKeeper

/// The closure of a watchdog can outlast the body that started it, and then keeps the lock. Nested leases share their
/// holder, so its count includes their watchdogs.
extension LeaseHolder {
    func addWatchdog() { withHoldState { $0.watchdogCount += 1 } }

    /// Balances ``addWatchdog()``, and starts a release that has been left to the last watchdog. Returns whether it did.
    func removeWatchdog() -> Bool {
        let mustRelease = withHoldState { state in
            state.watchdogCount -= 1
            return state.watchdogCount == 0 && state.isLeftToWatchdogs
        }
        guard mustRelease else { return false }
        defer { withHoldState(\.watchdogWait)?.resolve(()) }
        return requestRelease()
    }

    /// How long the caller of a body that has ended waits for the closures of its watchdogs.
    private static var closureWait: Duration { .milliseconds(100) }
    private static var closureWaitAfterLoss: Duration { .milliseconds(10) }

    /// Waits briefly for the release, if a body has ended and left it to a `withWatchdog` closure that is still
    /// running.
    ///
    /// A closure whose last statement resumes its body ends just after that body, and the caller's next attempt must
    /// not find the lock busy.
    func waitBrieflyForWatchdogs() async {
        guard let wait = withHoldState(\.watchdogWait) else { return }

        let timer = TimerThread.shared.schedule(at: .now + Self.closureWait) { wait.resolve(()) }
        // After a loss, the caller may have to stop the closure before the kill, which can be only 100 ms away.
        let lossHandler = onLoss { _ in
            TimerThread.shared.schedule(at: .now + Self.closureWaitAfterLoss) { wait.resolve(()) }
        }
        let enclosingLoss = EnclosingLoss.ofCurrentTask()?.observe { wait.resolve(()) }
        await wait.value()
        enclosingLoss?.end()
        removeLossHandler(lossHandler)
        TimerThread.shared.cancel(timer)
        // If the release has begun, wait for its cleanup. The end of a turn need not release the process's contender.
        if contender.isReleased { await contender.release() }
    }

    func leaveReleaseToWatchdogs() -> Bool {
        guard let streams = withHoldState({ $0.leaveToWatchdogs() }) else { return false }
        // A closure may be waiting for the end of the lease.
        for stream in streams { stream.finish() }
        warnIfKeptForLong()
        return true
    }

    private func warnIfKeptForLong() {
        let timer = TimerThread.shared.schedule(at: .now + client.sessionTimeout) { [self] in
            client.reportLimited(
                .warning,
                "a withWatchdog closure still keeps its lock a session timeout after its body ended; check whether it hangs or waits for that lock",
                context: logContext, metadata: ["zookeeper.lock.path": "\(path)"])
        }
        onRelease { TimerThread.shared.cancel(timer) }
    }
}
