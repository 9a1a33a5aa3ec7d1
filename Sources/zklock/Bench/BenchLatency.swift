import ToolArguments
import ZooKeeper

/// How long something took each time that `zklock bench` did it.
struct BenchLatency: Sendable {
    enum Subject: Sendable {
        case write, freeLock
        case handOver(sessions: Int)

        var title: String {
            switch self {
            case .write: "write a znode"
            case .freeLock: "take and release a free lock"
            case .handOver(let sessions): "hand over, \(sessions) sessions"
            }
        }

        fileprivate var event: String {
            switch self {
            case .write: "write"
            case .freeLock: "freeLock"
            case .handOver: "handOver"
            }
        }

        /// How many writes lie between its beginning and its end; `nil` for the write itself.
        fileprivate var writes: Int? {
            switch self {
            case .write: nil
            case .freeLock: 2
            case .handOver: 1
            }
        }
    }

    let subject: Subject
    /// The shortest first.
    private let times: [Duration]
    private let rate: Int

    init(_ subject: Subject, times: [Duration], elapsed: Duration) {
        self.subject = subject
        self.times = times.sorted()
        rate = Self.rate(times.count, in: elapsed)
    }

    /// Returns the number for one second.
    static func rate(_ count: Int, in elapsed: Duration) -> Int { Int(Double(count) / (elapsed / .seconds(1))) }

    /// Returns the line for people, or `nil` if there are no times.
    ///
    /// - Parameter writes: The times of single writes.
    func text(beside writes: BenchLatency) -> String? {
        guard let median = percentile(50), let slow = percentile(99) else { return nil }
        let line = "\(subject.title): p50 \(median.brief), p99 \(slow.brief), \(rate) a second (\(times.count) times)"
        guard let expected = subject.writes, let write = writes.percentile(50) else { return line }
        return line + "; as long as \((median / write * 10).rounded() / 10) writes, expected \(expected)"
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

    private func percentile(_ share: Int) -> Duration? {
        times.isEmpty ? nil : times[min(times.count - 1, times.count * share / 100)]
    }
}
