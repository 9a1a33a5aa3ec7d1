import ZooKeeper
import _ZooKeeperToolArguments

/// The latency samples for one operation measured by `zklock bench`.
struct BenchLatency: Sendable {
    enum Subject: Sendable {
        case write, freeLock
        case handover(sessions: Int)

        var title: String {
            switch self {
            case .write: "write a znode"
            case .freeLock: "acquire and release a free lock"
            case .handover(let sessions): "handover, \(sessions) sessions"
            }
        }

        fileprivate var event: String {
            switch self {
            case .write: "write"
            case .freeLock: "freeLock"
            case .handover: "handOver"
            }
        }

        /// The number of sequential writes that the operation takes, or `nil` for the baseline write itself.
        fileprivate var writes: Int? {
            switch self {
            case .write: nil
            case .freeLock: 2
            case .handover: 1
            }
        }
    }

    let subject: Subject
    /// Sorted in ascending order.
    private let times: [Duration]
    private let rate: Int

    init(_ subject: Subject, times: [Duration], elapsed: Duration) {
        self.subject = subject
        self.times = times.sorted()
        rate = Self.rate(times.count, in: elapsed)
    }

    /// Converts a count to a rate per second.
    static func rate(_ count: Int, in elapsed: Duration) -> Int {
        let seconds: Double = elapsed / .seconds(1)
        return Int(Double(count) / seconds)
    }

    /// Returns the human-readable result, or `nil` if there are no samples.
    ///
    /// - Parameter writes: The baseline latency of single writes.
    func text(baseline writes: BenchLatency) -> String? {
        guard let median = percentile(50), let slow = percentile(99) else { return nil }
        let line =
            "\(subject.title): p50 \(median.brief), p99 \(slow.brief), \(rate) per second (\(times.count) samples)"
        guard let expected = subject.writes, let write = writes.percentile(50) else { return line }
        return line + "; equivalent to \((median / write * 10).rounded() / 10) writes, expected \(expected)"
    }

    var json: JSONLine {
        var line = JSONLine(event: subject.event)
        line.add("p50Ms", percentile(50))
        line.add("p99Ms", percentile(99))
        line.add("perSecond", rate)
        line.add("count", times.count)
        if let expected = subject.writes { line.add("expectedWrites", expected) }
        return line
    }

    private func percentile(_ percent: Int) -> Duration? {
        times.isEmpty ? nil : times[min(times.count - 1, times.count * percent / 100)]
    }
}
