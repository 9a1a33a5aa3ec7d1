import Glibc

/// A request from zklock to its guardian; see ``MessageSocket``.
enum GuardianRequest: Hashable, Sendable, BitwiseCopyable {
    /// zklock has connected, so it has created all the threads that it needs.
    case ready
    /// Its text is that of zklock's `SessionRecord`. It has none once zklock ends the session itself; see ``CrashRelease``.
    case session
    /// zklock has released the lock of its previous term, and waits again.
    case waiting
    /// The lock was acquired, so start the command. Its texts are those of the ``GrantNames``.
    case start(Start)
    /// The lease is valid until this instant; see ``BootTime``.
    case extend(Int64)
    /// Send this signal to the process group of the command.
    case signal(Int32)
    /// Resume the command after a suspension.
    case resume
    /// The lock was lost or `--max-hold` has elapsed, so stop all processes.
    case stop
    /// The leadership was revoked. Send the stop signal to the command and, once it has exited, stop its remaining
    /// processes.
    case resign

    struct Start: Hashable, Sendable, BitwiseCopyable {
        var token: Int64
        /// When the lease expires.
        var deadline: Int64
        /// The time between the stop signal and SIGKILL.
        var killAfter: Int64
        /// How long before the lease expires all processes must have exited.
        var margin: Int64
        /// Whether the command starts as the terminal's foreground group, because it is being run interactively.
        var takesTerminal: Bool
        /// The signal that asks the command to exit.
        var stopSignal = SIGTERM
        /// Whether to hold the lock until all processes started by the command have exited.
        var waitsForAll = false
        /// Whether zklock needs ``GuardianReport/terminalSignal(_:)`` reports.
        var reportsTerminalSignals = false
        /// The start of the `--once-per` period, in seconds since 1970.
        var periodStart: Int64?
    }
}

/// The paths that a command receives in its environment.
struct GrantNames: Sendable {
    var path: String
    var node: String
    /// The znodes of the locks that `--also` specifies.
    var otherNodes: [String] = []

    var texts: [String] { [path, node] + otherNodes }
}

extension GrantNames {
    init?(texts: [String]) {
        guard texts.count >= 2 else { return nil }
        self.init(path: texts[0], node: texts[1], otherNodes: Array(texts.dropFirst(2)))
    }
}

/// The first ten of some process IDs, in a value of a fixed size.
struct ProcessIDs: Hashable, Sendable, BitwiseCopyable {
    private var storage: SIMD16<Int32> = .zero

    init(_ processes: [Int32]) {
        for (index, process) in processes.prefix(10).enumerated() { storage[index] = process }
    }

    var all: [Int32] { storage.indices.map { storage[$0] }.filter { $0 != 0 } }
}

/// A report from the guardian to zklock.
enum GuardianReport: Hashable, Sendable, BitwiseCopyable {
    case started(pid: Int32)
    /// The command was not started, because the lock was lost, or about to be lost.
    case notStarted
    /// The command could not be started, with this `errno`.
    case failed(Int32)
    /// The command was suspended by this signal and is waiting for ``GuardianRequest/resume``.
    case suspended(Int32)
    /// The user pressed a key that made the terminal send this signal to the command; see ``TerminalSignalMonitor``.
    case terminalSignal(Int32)
    /// All processes were sent the stop signal. `overdue` is set if the cause was the approaching lease deadline
    /// instead of a request from zklock.
    case stopping(overdue: Bool)
    /// The resign request arrived before the command had exited by itself.
    case resigning
    /// The command has exited, and the guardian is waiting for the processes that it started.
    case waitingForDescendants
    /// These are some of the processes that are still running, although they were asked to stop.
    case slowToStop(ProcessIDs)
    /// This signal has asked the work to stop, so it may be unfinished whatever status the next report has.
    case unfinished(Int32)
    /// The remaining processes are being killed.
    case killing
    /// The command has exited. This is the last report for that command.
    ///
    /// `status` is the raw status from `waitpid`. `stopped` is set if the command was stopped because the lock was
    /// lost or `--max-hold` elapsed. `left` is the number of processes that could not be killed. `hadTerminal` is set
    /// if the command was the terminal's foreground group, and so was the only recipient of keyboard signals.
    case ended(status: Int32, stopped: Bool, left: Int, hadTerminal: Bool = false)
}
