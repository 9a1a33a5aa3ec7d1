import Logging
import ZooKeeper

/// A log handler that records every line that it receives.
package struct RecordingLogHandler: LogHandler {
    let lines: Recorder<String>
    package var metadata = Logger.Metadata()
    package var metadataProvider: Logger.MetadataProvider?
    package var logLevel = Logger.Level.info

    package init(_ lines: Recorder<String>) { self.lines = lines }

    package subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    package func log(event: LogEvent) {
        lines.append("\(event.level) \(event.message) \(event.metadata ?? [:])")
    }
}

extension ZooKeeperClient.Configuration {
    /// Returns a copy of the configuration whose logger appends to `lines`.
    package func logging(to lines: Recorder<String>) -> Self {
        var configuration = self
        configuration.logger = Logger(label: "test") { _ in RecordingLogHandler(lines) }
        return configuration
    }
}
