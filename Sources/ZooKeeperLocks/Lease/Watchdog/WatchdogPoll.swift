import ZooKeeper
import _ZooKeeperMutex

/// Updates all running watchdogs from one timer on `zk-lease`.
enum WatchdogPoll {
    private struct State {
        var running: [ObjectIdentifier: Watchdog] = [:]
        var isScheduled: Bool = false
    }

    private static let state: Locked<State> = Locked(State())
    private static let interval: Duration = .milliseconds(50)

    static func add(_ watchdog: Watchdog) {
        let wasScheduled = state.withLock { state in
            state.running[ObjectIdentifier(watchdog)] = watchdog
            return exchange(&state.isScheduled, with: true)
        }
        if !wasScheduled { schedule(after: interval) }
    }

    static func remove(_ watchdog: Watchdog) { state.withLock { $0.running[ObjectIdentifier(watchdog)] = nil } }

    private static func schedule(after delay: Duration) {
        _ = TimerThread.leaseDeadlines.schedule(atUptime: .now + delay, poll)
    }

    /// Updates all running watchdogs, and schedules the next poll.
    @Sendable private static func poll() {
        let running = state.withLock { state in
            state.isScheduled = !state.running.isEmpty
            return Array(state.running.values)
        }
        guard !running.isEmpty else { return }

        let start = Uptime.now
        let earliestDeadline = running.compactMap { $0.update() }.min()
        let elapsed = Uptime.now - start
        let remaining = earliestDeadline.map { $0 - start } ?? interval

        // Poll more often near a deadline, because the stop margin can be shorter than the interval.
        let preferredDelay = remaining / 4
        // Updating thousands of watchdogs is slow, so leave most of the CPU time to the holders that are stopping.
        let minimumDelay = max(elapsed * 4, .milliseconds(1))
        schedule(after: min(interval, max(preferredDelay, minimumDelay)))
    }
}
