#if MetricsSupport
import ZooKeeper
import _ZooKeeperMutex

internal import CoreMetrics

/// Keeps a meter at the age of the oldest current hold or wait, in seconds. A timer records a duration only when it
/// ends, and so never shows a holder that hangs.
final class OldestAge: Sendable {
    private struct State {
        var starts = SlotArray<Uptime>()
        var isScheduled = false
    }

    private let meter: Meter
    private let state = Locked(State())

    init(_ meter: Meter) { self.meter = meter }

    /// Returns the key to pass to ``remove(_:)``.
    func add(_ start: Uptime) -> UInt64 {
        let (key, wasScheduled) = state.withLock { state in
            defer { state.isScheduled = true }
            return (state.starts.insert(start), state.isScheduled)
        }
        if !wasScheduled { scheduleSample() }
        return key
    }

    func remove(_ key: UInt64) { _ = state.withLock { $0.starts.remove(key) } }

    private func scheduleSample() {
        TimerThread.shared.schedule(at: .now + MetricsBackend.samplingInterval) { self.sample() }
    }

    /// Sets the meter to the age of the oldest current hold or wait, in seconds. If there is none, sets it to 0 and
    /// stops sampling until ``add(_:)`` is called again.
    private func sample() {
        let oldest = state.withLock { state in
            var oldest: Uptime?
            state.starts.forEach { oldest = min(oldest ?? $1, $1) }
            state.isScheduled = oldest != nil
            return oldest
        }
        meter.set(oldest.map { (Uptime.now - $0) / .seconds(1) } ?? 0)
        if oldest != nil { scheduleSample() }
    }
}
#endif
