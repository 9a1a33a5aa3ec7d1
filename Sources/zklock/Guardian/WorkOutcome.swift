import Glibc

/// Decides what the signals to a command, and the exits of its other processes, mean for its work.
struct WorkOutcome: Hashable, Sendable {
    /// The environment variable in which an enclosing guardian lists its process ID, and then its stop signals.
    static let variable: String = "ZKLOCK_STOP_SIGNALS"

    /// The signals that ask the work to stop. Others often just make it reload its configuration or report its progress.
    let stopSignals: Set<Int32>
    let waitsForAll: Bool
    /// The first signal that has stopped the work or asked it to stop. The work is then unfinished, whatever its status.
    private(set) var stopRequest: Int32?
    private var receivedSignals: Set<Int32> = []

    /// - Parameter enclosing: The value of ``variable``.
    init(stopSignal: Int32 = SIGTERM, enclosing: String? = nil, waitsForAll: Bool = false) {
        let numbers = enclosing?.split(separator: " ").compactMap { Int32($0) } ?? []
        // A daemon keeps the variable after the run that started it has ended.
        let isEnclosed = numbers.first.map { kill($0, 0) == 0 || errno == EPERM } ?? false
        stopSignals = Set([SIGINT, SIGTERM, stopSignal] + (isEnclosed ? numbers.dropFirst() : []))
        self.waitsForAll = waitsForAll
    }

    /// The value of ``variable`` for the command.
    var variableValue: String { ([getpid()] + stopSignals.sorted()).map(String.init).joined(separator: " ") }

    /// Records a signal that was sent to the work.
    mutating func received(_ signal: Int32) {
        receivedSignals.insert(signal)
        if stopSignals.contains(signal) { stopRequest = stopRequest ?? signal }
    }

    /// Records the exit of a process other than the command. It matters only if a signal that zklock has forwarded, such as
    /// SIGHUP, has killed a process that `--wait-for-all` waits for.
    mutating func backgroundProcessExited(status: Int32) {
        let signal = WaitStatus(status).exitCode - 128
        if waitsForAll, receivedSignals.contains(signal) { stopRequest = stopRequest ?? signal }
    }
}
