import Foundation

/// Records the periods in which a thread of the client was almost always running or waiting for a CPU. Its responses
/// and timers can then be late, although ``PauseDetector`` sees no pause of the whole process.
final class SaturationDetector: Sendable {
    /// Starts a thread that takes samples for as long as this object exists.
    init(journal: Journal) {
        Thread.detachNewThread { [weak self] in
            var last = (time: ContinuousClock.now, demands: Self.demands())
            while self != nil {
                Thread.sleep(forTimeInterval: 0.1)
                let next = (time: ContinuousClock.now, demands: Self.demands())
                // The kernel adds a wait when it ends, so this can exceed the time between the samples.
                let longest = next.demands.map { $1 - last.demands[$0, default: .zero] }.max() ?? .zero
                if longest > (next.time - last.time) * 0.9 { journal.write(saturation: longest) }
                last = next
            }
        }
    }

    /// Returns how long each of the client's threads has run or waited for a CPU, keyed by thread ID.
    private static func demands() -> [String: Duration] {
        var demands: [String: Duration] = [:]
        for thread in (try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/task")) ?? [] {
            func read(_ file: String) -> String {
                (try? String(contentsOfFile: "/proc/self/task/\(thread)/\(file)", encoding: .utf8)) ?? ""
            }
            guard read("comm").hasPrefix("zk-") else { continue }
            let times = read("schedstat").split(separator: " ").prefix(2).compactMap { Int64($0) }
            demands[thread] = .nanoseconds(times.reduce(0, +))
        }
        return demands
    }
}
