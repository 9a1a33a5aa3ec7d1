import Glibc
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

/// Writes a run's status messages to standard error. Only ``flush(within:)`` waits for output to be written.
struct StatusReporter {
    let level: RunPlan.Verbosity
    /// Whether to show a status line that is redrawn in place, which requires a terminal.
    let isLive: Bool
    let writer = MessageWriter()

    init(_ level: RunPlan.Verbosity) {
        self.level = level
        isLive = level != .silent && Terminal.canRedraw(STDERR_FILENO)
    }

    func error(_ text: String) {
        guard level != .silent else { return }
        writer.write("zklock: \(text.sanitized)\n")
    }

    func detail(_ text: @autoclosure () -> String) {
        guard level == .verbose else { return }
        error(text())
    }

    /// Whether the status line may be drawn right now. A background job must not draw it, because the user may be
    /// typing at the terminal.
    var mayDraw: Bool { isLive && Terminal.isInForeground(STDERR_FILENO) }

    /// Shows `line` until the next message.
    func show(_ line: String) {
        guard mayDraw else { return }
        let columns = Terminal.columns(of: STDERR_FILENO)
        // Truncate the line, because a line that wraps cannot be redrawn in place.
        writer.show(String(line.sanitized.prefix(columns: columns - 1)))
    }

    func clear() {
        if isLive { writer.show("") }
    }

    /// Waits until all messages are written, but no longer than `limit`.
    func flush(within limit: Duration) async {
        await writer.flush(within: limit)
    }
}

/// Formats the messages shown while waiting for the lock.
enum WaitingLine {
    /// Returns the status line for a terminal.
    static func text(_ queue: QueueSnapshot, own: NodePath?, waited: Duration) -> String {
        let ahead = own.flatMap(queue.ahead) ?? queue.entries.count
        let holder = queue.holder.map { ", held by \($0)" } ?? ""
        return "zklock: \(queue.path): \(ahead) ahead\(holder), waiting for \(waited.brief)"
    }

    /// Returns the status line for a terminal while there is no connection.
    static func text(_ path: NodePath, withoutConnectionTo servers: String, waited: Duration) -> String {
        "zklock: \(path): no connection to \(servers), waiting for \(waited.brief)"
    }

    /// Returns the one-time message that is printed when the status line cannot be drawn.
    static func announcement(_ queue: QueueSnapshot) -> String {
        "waiting for \(queue.path)" + (queue.holder.map { ", held by \($0)" } ?? "")
    }
}
