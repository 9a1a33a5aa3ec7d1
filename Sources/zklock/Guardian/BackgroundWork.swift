import Glibc

/// Decides whether a signal from zklock has ended the processes that `--wait-for-all` waits for. The command has already
/// exited by then, so its status does not show that.
struct BackgroundWork: Hashable, Sendable {
    /// The signals that do not terminate a process by default.
    private static let harmlessSignals: [Int32] = [SIGCONT, SIGURG, SIGWINCH]

    /// The signal because of which the work may be unfinished.
    private(set) var interruption: Int32?
    /// The latest signal that may have terminated a process, although it was no request to stop.
    private var riskySignal: Int32?

    /// Records a signal that was sent to the processes.
    ///
    /// A process that is asked to stop may exit with any status, so such a request always interrupts the work. Other
    /// signals often just make it reload its configuration or report its progress.
    mutating func received(_ signal: Int32, stopSignal: Int32) {
        if [SIGINT, SIGTERM, stopSignal].contains(signal) {
            interruption = interruption ?? signal
        } else if !Self.harmlessSignals.contains(signal) {
            riskySignal = signal
        }
    }

    /// Records the exit of one of the processes.
    mutating func processExited(_ status: WaitStatus) {
        if status.exitCode != 0 { interruption = interruption ?? riskySignal }
    }
}
