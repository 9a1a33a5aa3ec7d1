import Foundation

/// Writes an example's events to standard output, as human-readable text or as one JSON object per line.
public struct Report: Sendable {
    /// An event, which is printed as its `description` or encoded as JSON.
    public typealias Event = Encodable & CustomStringConvertible & Sendable

    private let isJSON: Bool
    private let canRedraw: Bool

    public init(isJSON: Bool) {
        self.isJSON = isJSON
        canRedraw = !isJSON && isatty(STDOUT_FILENO) == 1 && getenv("TERM").map { String(cString: $0) } != "dumb"
    }

    /// Prints an event.
    public func emit(_ event: some Event) {
        write((canRedraw ? "\r\u{1B}[K" : "") + line(event) + "\n")
    }

    /// Replaces the progress line if standard output is a terminal. Otherwise it does nothing.
    public func showProgress(_ text: String) {
        if canRedraw { write("\r\u{1B}[K" + text) }
    }

    private func line(_ event: some Event) -> String {
        guard isJSON else { return event.description }
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        guard let data = try? encoder.encode(event) else { return event.description }
        return String(decoding: data, as: UTF8.self)
    }

    private func write(_ text: String) {
        // Keep running even if the reader has closed the pipe.
        try? FileHandle.standardOutput.write(contentsOf: Data(text.utf8))
    }
}
