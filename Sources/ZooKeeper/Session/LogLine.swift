import Locking
import Logging

/// One parsed line of the C client's log: `2026-01-31 12:00:00,000:71(0x7f…):ZOO_WARN@check_events@2576: Socket […] …`.
struct LogLine {
    var level: Logger.Level
    var message: String
    var metadata: Logger.Metadata

    private static let levels: [(mark: String, level: Logger.Level)] = [
        ("ZOO_ERROR@", .warning), ("ZOO_WARN@", .warning), ("ZOO_INFO@", .debug), ("ZOO_DEBUG@", .trace),
    ]

    /// Errors and warnings that the C client logs during normal operation, such as while reconnecting. This library
    /// logs its own messages for the ones that matter.
    private static let routine = [
        "zk retcode=", "Delaying connection", "Exceeded deadline", "waiting for server's reply",
        "Authentication scheme", "Can't make a pipe",
    ]

    static func level(of text: String) -> Logger.Level {
        let level = levels.first { text.contains($0.mark) }?.level ?? .info
        return level == .warning && routine.contains { text.contains($0) } ? .debug : level
    }

    init(_ text: String, suppressed: Int = 0) {
        metadata = [:]
        level = Self.level(of: text)
        message = text
        for (mark, _) in Self.levels {
            guard let found = text.firstRange(of: mark) else { continue }
            let parts = text[found.upperBound...].split(separator: ": ", maxSplits: 1)
            if parts.count == 2 {
                metadata["zookeeper.c-function"] = "\(parts[0].prefix { $0 != "@" })"
                message = String(parts[1])
            }
            break
        }
        if suppressed > 0 { metadata["zookeeper.suppressed"] = "\(suppressed)" }
    }
}

/// Rate-limits log lines by allowing an initial burst and then one line every ten seconds. While a server is down, the
/// C client logs several lines per connection attempt, many times a second.
struct LogThrottle {
    static let burst = 20
    static let pause = Duration.seconds(10)

    private var tokens = Double(burst)
    private var last: ContinuousClock.Instant?
    private var suppressed = 0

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

    func isEnabled(for line: String) -> Bool { LogLine.level(of: line) >= logger.logLevel }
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
