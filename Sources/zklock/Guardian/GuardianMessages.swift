import Glibc

/// A request from zklock to its guardian. Each request is one text message. The format is unversioned because both ends
/// run the same binary.
enum GuardianRequest: Hashable, Sendable {
    /// zklock has connected, so it has created all the threads that it needs.
    case ready
    /// The text of zklock's `SessionRecord`, which is empty once zklock ends the session itself; see ``CrashRelease``.
    case session(String)
    /// zklock has released the lock of its previous term, and waits again.
    case waiting
    /// The lock was acquired, so start the command.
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

    struct Start: Hashable, Sendable {
        var path: String
        var node: String
        var token: String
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
        /// The znodes of the locks that `--also` specifies.
        var otherNodes: [String] = []
    }

    var text: String {
        switch self {
        case .start(let start):
            // No field can contain a line break, because ZooKeeper paths cannot contain control characters.
            ([
                "start", start.path, start.node, start.token, "\(start.deadline)", "\(start.killAfter)",
                "\(start.margin)", "\(start.takesTerminal)", "\(start.stopSignal)", "\(start.waitsForAll)",
                "\(start.reportsTerminalSignals)", start.periodStart?.description ?? "",
            ] + start.otherNodes).joined(separator: "\n")
        case .extend(let deadline): "extend\n\(deadline)"
        case .signal(let number): "signal\n\(number)"
        case .ready: "ready"
        case .session(let text): "session\n\(text)"
        case .waiting: "waiting"
        case .resume: "resume"
        case .stop: "stop"
        case .resign: "resign"
        }
    }

    init?(text: String) {
        let fields = text.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
        switch (fields.first, fields.count) {
        case ("start", 12...):
            guard let deadline = Int64(fields[4]), let killAfter = Int64(fields[5]), let margin = Int64(fields[6]),
                let takesTerminal = Bool(fields[7]), let stopSignal = Int32(fields[8]),
                let waitsForAll = Bool(fields[9]), let reportsTypedSignals = Bool(fields[10])
            else { return nil }
            self = .start(
                Start(
                    path: fields[1], node: fields[2], token: fields[3], deadline: deadline, killAfter: killAfter,
                    margin: margin, takesTerminal: takesTerminal, stopSignal: stopSignal, waitsForAll: waitsForAll,
                    reportsTerminalSignals: reportsTypedSignals, periodStart: Int64(fields[11]),
                    otherNodes: Array(fields[12...])))
        case ("extend", 2):
            guard let deadline = Int64(fields[1]) else { return nil }
            self = .extend(deadline)
        case ("signal", 2):
            guard let number = Int32(fields[1]) else { return nil }
            self = .signal(number)
        case ("ready", 1): self = .ready
        case ("session", 2): self = .session(fields[1])
        case ("waiting", 1): self = .waiting
        case ("resume", 1): self = .resume
        case ("stop", 1): self = .stop
        case ("resign", 1): self = .resign
        default: return nil
        }
    }
}

/// A report from the guardian to zklock.
enum GuardianReport: Hashable, Sendable {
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
    /// The command has exited by itself, and the guardian is waiting for the processes that it started.
    case waitingForDescendants
    /// This signal from zklock may have ended those processes before they had finished; see ``BackgroundWork``.
    case backgroundWorkInterrupted(Int32)
    /// The remaining processes are being killed.
    case killing
    /// The command has exited. This is the last report for that command.
    ///
    /// `status` is the raw status from `waitpid`. `stopped` is set if the command was stopped because the lock was
    /// lost or `--max-hold` elapsed. `left` is the number of processes that could not be killed. `hadTerminal` is set
    /// if the command was the terminal's foreground group, and so was the only recipient of keyboard signals.
    case ended(status: Int32, stopped: Bool, left: Int, hadTerminal: Bool = false)

    var text: String {
        switch self {
        case .started(let pid): "started \(pid)"
        case .notStarted: "refused"
        case .failed(let code): "failed \(code)"
        case .suspended(let signal): "suspended \(signal)"
        case .terminalSignal(let signal): "typed \(signal)"
        case .stopping(let overdue): "stopping \(overdue)"
        case .resigning: "resigning"
        case .waitingForDescendants: "outlived"
        case .backgroundWorkInterrupted(let signal): "interrupted \(signal)"
        case .killing: "killing"
        case .ended(let status, let stopped, let left, let hadTerminal):
            "ended \(status) \(stopped) \(left) \(hadTerminal)"
        }
    }

    init?(text: String) {
        let fields = text.split(separator: " ").map(String.init)
        let number = fields.count > 1 ? Int32(fields[1]) : nil
        switch (fields.first, fields.count) {
        case ("started", 2): self = number.map { .started(pid: $0) } ?? .failed(0)
        case ("refused", 1): self = .notStarted
        case ("failed", 2): self = .failed(number ?? 0)
        case ("suspended", 2): self = .suspended(number ?? 0)
        case ("typed", 2): self = .terminalSignal(number ?? 0)
        case ("stopping", 2): self = .stopping(overdue: fields[1] == "true")
        case ("resigning", 1): self = .resigning
        case ("outlived", 1): self = .waitingForDescendants
        case ("interrupted", 2): self = .backgroundWorkInterrupted(number ?? 0)
        case ("killing", 1): self = .killing
        case ("ended", 5):
            guard let number, let left = Int(fields[3]) else { return nil }
            self = .ended(
                status: number, stopped: fields[2] == "true", left: left, hadTerminal: fields[4] == "true")
        default: return nil
        }
    }
}
