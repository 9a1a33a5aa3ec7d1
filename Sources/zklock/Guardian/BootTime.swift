import ZooKeeper
import _ZooKeeperProcessControl

/// Timestamps that two processes on the same machine can exchange, in nanoseconds of `CLOCK_BOOTTIME`, which keeps
/// counting during system sleep. `ContinuousClock` uses the same clock but does not expose its raw values.
enum BootTime {
    static var now: Int64 { ThisProcess.bootTime }

    static func nanoseconds(_ instant: ContinuousClock.Instant) -> Int64 {
        // Read the boot time first. Any delay between the two readings then makes the result earlier, which is the safe
        // direction for a deadline.
        let now = now
        return now + (instant - ContinuousClock.now).nanoseconds
    }
}

extension Duration {
    var nanoseconds: Int64 {
        let (seconds, attoseconds) = components
        let (product, overflow) = seconds.multipliedReportingOverflow(by: 1_000_000_000)
        // Only durations of about three centuries or more overflow.
        return overflow ? .max : product + attoseconds / 1_000_000_000
    }
}
