import ZooKeeper

/// Decides how long a session's grants wait for their tasks. It is a pure value, with no clock or I/O.
///
/// A hung process may have thousands of waiters, which must not each block a lock for a session timeout. While the task of
/// a returned grant has still not resumed, the calls that were already waiting get much less time, which halves with each
/// further return. A call that begins later has shown that it can run, so one blocked actor does not affect it.
struct ReturnedGrants: Sendable {
    private var unnoticedCount: Int = 0
    /// When a grant was last returned after a whole session timeout.
    private var lastTimeout: Uptime?

    /// Returns the time for a call that began at `start`, or `nil` if it has the whole session timeout.
    func shortLimit(forCallSince start: @autoclosure () -> Uptime?, sessionTimeout: Duration) -> Duration? {
        guard unnoticedCount > 0, let start = start(), let lastTimeout, start <= lastTimeout else { return nil }
        return max(sessionTimeout / (16 << min(unnoticedCount, 20)), .milliseconds(2))
    }

    mutating func recordReturn(hadShortLimit: Bool, at now: Uptime) {
        unnoticedCount += 1
        if !hadShortLimit { lastTimeout = now }
    }

    /// Records that the task of a returned grant has resumed.
    mutating func recordResumption() { unnoticedCount -= 1 }
}
