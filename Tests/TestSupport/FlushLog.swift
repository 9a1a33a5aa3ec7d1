import Logging
import ZooKeeper

/// Waits until every message that has been logged so far has reached its handler. Loggers run on their own thread, so
/// call this before counting lines or expecting that a line is absent.
package func flushLog() async {
    let isWritten = Promise<Void>()
    // All loggers share that thread, and it delivers their messages in order.
    Logger(label: "flush") { _ in Marker(isWritten: isWritten) }.report(.critical, "")
    await isWritten.value()
}

private struct Marker: LogHandler {
    let isWritten: Promise<Void>
    var metadata = Logger.Metadata()
    var logLevel = Logger.Level.critical

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    func log(event: LogEvent) { isWritten.resolve(()) }
}
