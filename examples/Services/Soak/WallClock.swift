import Foundation

/// Converts the servers' wall-clock timestamps to the workers' monotonic clock. It uses repeated readings of both
/// clocks, because the wall clock can be adjusted during a run.
struct WallClock {
    private var readings: [(wall: Int64, instant: ContinuousClock.Instant)] = []

    mutating func read() {
        // Retry if the thread was descheduled between reading the two clocks.
        for _ in 0..<10 {
            let before = ContinuousClock.now
            let wall = Int64(Date().timeIntervalSince1970 * 1000)
            guard ContinuousClock.now - before < .microseconds(300) else { continue }
            return readings.append((wall, before))
        }
    }

    /// - Parameter time: A time in milliseconds since 1970.
    /// - Returns: The end of that millisecond.
    func instant(of time: Int64) -> ContinuousClock.Instant? {
        // Binary search for the last reading at or before `time`.
        var low = 0
        var high = readings.count
        while low < high {
            let middle = (low + high) / 2
            if readings[middle].wall <= time { low = middle + 1 } else { high = middle }
        }
        guard let reading = readings.isEmpty ? nil : readings[max(0, low - 1)] else { return nil }
        return reading.instant + .milliseconds(time - reading.wall + 1)
    }
}
