/// The closure of a watchdog can outlast the body that started it, and then keeps the lock. Nested leases share their
/// holder, so its count includes their watchdogs.
extension LeaseHolder {
    func addWatchdog() { withHoldState { $0.watchdogCount += 1 } }

    /// Balances ``addWatchdog()``, and performs a release that has been left to the last watchdog.
    func removeWatchdog() {
        let mustRelease = withHoldState { state in
            state.watchdogCount -= 1
            return state.watchdogCount == 0 && state.isLeftToWatchdogs
        }
        if mustRelease { requestRelease() }
    }

    func leaveReleaseToWatchdogs() -> Bool {
        guard let streams = withHoldState({ $0.leaveToWatchdogs() }) else { return false }
        // A closure may be waiting for the end of the lease.
        for stream in streams { stream.finish() }
        return true
    }
}
