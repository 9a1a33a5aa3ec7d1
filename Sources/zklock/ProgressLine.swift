import Glibc
import ZooKeeper
import _ZooKeeperMutex
import _ZooKeeperToolArguments

/// A progress indicator on standard error that appears once an operation has run for two seconds. It prints nothing if
/// standard error is not a terminal.
final class ProgressLine: Sendable {
    private struct State {
        /// The earliest time for the next update.
        var next = ContinuousClock.now + .seconds(2)
        var isShown = false
    }

    private let state = Locked(State())
    private let isTerminal = Terminal.canRedraw(STDERR_FILENO)

    /// Replaces the line, at most five times a second.
    func update(_ text: @autoclosure () -> String) {
        guard isTerminal else { return }
        let isDue = state.withLock { state in
            guard ContinuousClock.now >= state.next else { return false }
            state.next = .now + .milliseconds(200)
            state.isShown = true
            return true
        }
        if isDue { write("zklock: \(text())".sanitized) }
    }

    /// Clears the line.
    func clear() {
        if state.withLock({ $0.isShown }) { write("") }
    }

    private func write(_ text: String) {
        // Do not draw from a background job, because the user may be typing at the terminal.
        guard Terminal.isInForeground(STDERR_FILENO) else { return }
        Terminal.write("\r\u{1b}[K\(text)", to: STDERR_FILENO)
    }
}
