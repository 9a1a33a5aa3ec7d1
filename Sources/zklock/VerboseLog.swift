import Locking
import Logging

/// Writes messages of the client and of the C library as lines of `--verbose`. Each line appears at most once a minute,
/// since a server that is down is tried several times a second.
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
        let isNews = Self.written.withLock { written in
            let now = ContinuousClock.now
            if let last = written[text], now - last < .seconds(60) { return false }
            written[text] = now
            return true
        }
        if isNews { Zklock.complain(text) }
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
