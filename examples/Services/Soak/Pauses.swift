import Foundation
import Synchronization

/// Writes down when this process did not run: it was stopped, or the processors were busy. What it is late with in such
/// a time is nobody's fault.
final class Pauses: Sendable {
    /// Nanoseconds for which each thread has waited for a processor, by its number.
    private typealias Waits = [String: Int64]

    private let journal: Journal
    private let lastPause = Mutex<(end: ContinuousClock.Instant, waits: Waits)?>(nil)

    /// Starts a thread that looks out for pauses for as long as this object exists.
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

    /// Writes down the longest time for which a thread has waited for a processor since a pause that has just ended.
    ///
    /// After a pause all threads want to run at once. The one that stops holders may have to wait although the one that
    /// looks out for pauses does not.
    func explainStop(of contender: String) {
        guard let pause = lastPause.withLock({ $0 }), .now - pause.end < .seconds(1) else { return }
        let longest = Self.waits().map { $0.value - pause.waits[$0.key, default: 0] }.max()
        if let longest { journal.write(wait: .nanoseconds(longest), of: contender) }
    }

    /// - Returns: Nothing if the kernel does not count them.
    private static func waits() -> Waits {
        var waits = Waits()
        for thread in (try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/task")) ?? [] {
            let text = try? String(contentsOfFile: "/proc/self/task/\(thread)/schedstat", encoding: .utf8)
            waits[thread] = text?.split(separator: " ").dropFirst().first.flatMap { Int64($0) }
        }
        return waits
    }
}
