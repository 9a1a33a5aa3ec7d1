import Logging
import _ZooKeeperMutex

/// Prints the log messages of the client and the C library for `--verbose`. Identical lines are printed at most once a
/// minute, because the client retries an unreachable server several times a second.
struct VerboseLog: LogHandler {
    var metadata = Logger.Metadata()
    var logLevel = Logger.Level.warning

    /// When each line was last written.
    private static let written = Locked<[String: ContinuousClock.Instant]>([:])

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    func log(event: LogEvent) {
        let text = Self.text("\(event.message)", event.metadata ?? [:])
        let shouldPrint = Self.written.withLock { written in
            let now = ContinuousClock.now
            if let last = written[text], now - last < .seconds(60) { return false }
            written[text] = now
            return true
        }
        if shouldPrint { Zklock.printMessage(text) }
    }

    static func text(_ message: String, _ metadata: Logger.Metadata) -> String {
        if let server = metadata["zookeeper.server"], let error = metadata["zookeeper.error"] {
            return "\(server): \(error)"
        }
        let details = metadata.filter { $0.key != "zookeeper.c-function" }.sorted { $0.key < $1.key }.map {
            ", \($0.key.split(separator: ".").last ?? "") \($0.value)"
        }
        return message + details.joined()
    }
}
