import Foundation
import Synchronization

/// Records the periods in which this process did not run, because it was suspended or the CPUs were busy. Delays caused
/// by such pauses are not violations.
///
/// A paused holder must be notified within 50 ms after its process resumes, excluding the longest time that any thread
/// waited for a CPU. A notification passes through several threads, whose waits add up, so saturated CPUs can cause a
/// report of a late stop.
final class PauseDetector: Sendable {
    /// The nanoseconds that each thread has spent waiting for a CPU, keyed by thread ID.
    private typealias Waits = [String: Int64]

    private let journal: Journal
    private let lastPause = Mutex<(end: ContinuousClock.Instant, waits: Waits)?>(nil)
    private let lastReading = Mutex<(time: ContinuousClock.Instant, waits: Waits)?>(nil)

    /// Starts a thread that detects pauses for as long as this object exists.
    init(journal: Journal) {
        self.journal = journal
        Thread.detachNewThread { [weak self] in
            var last = ContinuousClock.now
            while let self {
                Thread.sleep(forTimeInterval: 0.01)
                let now = ContinuousClock.now
                if now - last > .milliseconds(40) {
                    journal.write(pause: now - last)
                    let waits = Self.waits()
                    lastPause.withLock { $0 = (now, waits) }
                }
                last = now
            }
        }
    }

    /// Records the longest time that any thread has waited for a CPU since a pause that has just ended.
    ///
    /// All threads become runnable together after a pause. The thread that cancels holders may have to wait even if the
    /// thread that detects pauses does not.
    func recordSchedulingDelay(of contender: String) {
        guard let pause = lastPause.withLock({ $0 }), .now - pause.end < .seconds(1) else { return }
        let longest = recentWaits().map { $0.value - pause.waits[$0.key, default: 0] }.max()
        if let longest { journal.write(wait: .nanoseconds(longest), of: contender) }
    }

    /// Returns a reading that is at most 5 ms old. Dozens of holders may be cancelled one after another, and a new
    /// reading for each of them would itself delay the last cancellations.
    private func recentWaits() -> Waits {
        if let last = lastReading.withLock({ $0 }), .now - last.time < .milliseconds(5) { return last.waits }
        let waits = Self.waits()
        lastReading.withLock { $0 = (.now, waits) }
        return waits
    }

    /// - Returns: An empty dictionary if the kernel does not provide scheduler statistics.
    private static func waits() -> Waits {
        var waits = Waits()
        for thread in (try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/task")) ?? [] {
            let text = try? String(contentsOfFile: "/proc/self/task/\(thread)/schedstat", encoding: .utf8)
            waits[thread] = text?.split(separator: " ").dropFirst().first.flatMap { Int64($0) }
        }
        return waits
    }
}
