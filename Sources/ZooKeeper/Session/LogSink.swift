import Logging
import _ZooKeeperMutex

/// Rate-limits log lines by allowing an initial burst and then one line every ten seconds. While a server is down, the
/// C client logs several lines per connection attempt, many times a second.
struct LogThrottle {
    static let burst = 20
    static let pause = Duration.seconds(10)

    private var tokens = Double(burst)
    private var last: ContinuousClock.Instant?
    private var suppressed = 0

    /// Returns whether a line may be logged now. Each line uses one token, and one token is added per ``pause``.
    mutating func admits(at now: ContinuousClock.Instant) -> Bool {
        if let last { tokens = min(Double(Self.burst), tokens + (now - last) / Self.pause) }
        last = now
        guard tokens >= 1 else {
            suppressed += 1
            return false
        }
        tokens -= 1
        return true
    }

    /// Returns the number of lines that were dropped since the last call.
    mutating func takeSuppressed() -> Int {
        defer { suppressed = 0 }
        return suppressed
    }
}

/// Receives the C client's log lines for one client, across all of that client's sessions.
final class LogSink: Sendable {
    let logger: Logger
    private let throttle = Locked(LogThrottle())
    /// The time at which a temporary rejection by a server was last logged.
    private let lastBusyReport = Locked<Uptime?>(nil)

    init(_ logger: Logger) {
        self.logger = logger
    }

    func admits() -> Bool { throttle.withLock { $0.admits(at: .now) } }
    func takeSuppressed() -> Int { throttle.withLock { $0.takeSuppressed() } }

    /// Logs that a server rejects requests temporarily, at most once every ten seconds. Recipes retry such requests, so
    /// their callers see only a delay or a timeout.
    func reportBusyServer(_ code: ZooKeeperError.Code) {
        let now = Uptime.now
        let isDue = lastBusyReport.withLock { last in
            if let last, now - last < LogThrottle.pause { return false }
            last = now
            return true
        }
        guard isDue else { return }
        logger.report(
            .warning, "a server rejected a request temporarily",
            metadata: ["zookeeper.error": "\(code): \(code.advice)"])
    }
}
