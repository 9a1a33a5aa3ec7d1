import Glibc
import Locking
import ToolArguments
import ZooKeeper

/// Shows how far some work has come, once a person has waited for two seconds. Shows nothing if standard error is not a
/// terminal.
final class ProgressLine: Sendable {
    private struct State {
        /// When the next line is due.
        var next = ContinuousClock.now + .seconds(2)
        var isShown = false
    }

    private let state = Locked(State())
    private let isWatched = Terminal.canRedraw(STDERR_FILENO)

    /// Replaces the line, at most five times a second.
    func tell(_ text: @autoclosure () -> String) {
        guard isWatched else { return }
        let isDue = state.withLock { state in
            guard ContinuousClock.now >= state.next else { return false }
            state.next = .now + .milliseconds(200)
            state.isShown = true
            return true
        }
        if isDue { write("zklock: \(text())".plain) }
    }

    /// Clears the line.
    func clear() {
        if state.withLock({ $0.isShown }) { write("") }
    }

    private func write(_ text: String) {
        // Somebody may be typing beside a job in the background.
        guard Terminal.isInForeground(STDERR_FILENO) else { return }
        Terminal.write("\r\u{1b}[K\(text)", to: STDERR_FILENO)
    }
}
