#if canImport(Glibc) && (CTransport || !NIOTransport)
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
        "Authentication scheme", "Can't make a pipe", "TCP_NODELAY",
    ]

    static func level(of text: String) -> Logger.Level {
        let level = levels.first { text.contains($0.mark) }?.level ?? .info
        return level == .warning && routine.contains { text.contains($0) } ? .debug : level
    }

    /// Parses a line that ends in `ZOO_LEVEL@function@line: message`. Any other line becomes the message as a whole.
    ///
    /// - Parameter suppressed: The number of earlier lines that were not logged.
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

extension LogSink {
    func isEnabled(for line: String) -> Bool { LogLine.level(of: line) >= logger.logLevel }
}
#endif
