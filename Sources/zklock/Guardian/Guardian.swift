import Glibc
import ZooKeeper
import _ZooKeeperProcessControl

/// The supervisor process between zklock and the command. It starts the command and ensures that the command's
/// processes do not keep running after the lock is lost.
///
///     zklock ── zk-guardian ── command ── …
///
/// The guardian is a *child subreaper*, so every process started under the lock remains its descendant, even after
/// leaving the command's process group or session. It is connected to zklock by a socket. If zklock dies for any
/// reason, the socket closes and the guardian kills all processes. If the guardian is killed instead, zklock inherits
/// its children in the same way and kills them. If both are killed, the ``GroupKillSwitch`` ends the command's process group.
///
/// zklock also sends the lease deadline several times per session timeout. The guardian stops the command on its own
/// when that deadline approaches, so the command does not keep running if zklock is suspended or starved of CPU.
///
/// The guardian cannot kill processes of another user (`sudo`), or processes that a daemon starts on the command's
/// behalf (`at`, `systemd-run`, `docker`), which are not descendants.
struct Guardian {
    /// A distinct process name, so that killing all processes named zklock does not kill the guardians.
    static let name: String = "zk-guardian"
    /// How often to check whether strays have exited, in milliseconds. No signal reports that.
    private static let strayPollInterval: Int64 = 50

    let socket: MessageSocket
    private let command: [[CChar]]
    private let terminal: ForegroundTerminal?
    private let originalMask: SignalMask
    /// The pending start request. It may be out of date if the guardian was suspended.
    private var start: (request: GuardianRequest.Start, names: GrantNames)?
    /// Signals to forward once the command has started.
    private var pendingSignals: [Int32] = []
    var child: pid_t?
    /// The command's status from `waitpid`, once it has ended.
    var status: Int32?
    var stop = StopPlan()
    private(set) var stopSignal = SIGTERM
    /// Whether the command has exited and the guardian is waiting for its remaining processes.
    private var isWaitingForDescendants = false
    private var work: WorkOutcome = WorkOutcome()
    /// The stop signals of any enclosing zklock.
    private let enclosingStopSignals: String? = Environment[WorkOutcome.variable]
    var processes: CommandProcesses = CommandProcesses()
    /// Whether all remaining processes are strays; see ``CommandProcesses``.
    var hasOnlyStrays: Bool = false
    private var killSwitch: GroupKillSwitch?
    /// Whether the lock was lost while the command ran.
    var isLost = false
    private var limitMonitor: ProcessLimitMonitor
    /// The signal monitor in the command's process group, until it is reaped.
    var signalMonitor: TerminalSignalMonitor?
    private var hadTerminal = false
    var crashRelease: CrashRelease
    /// Whether the command owned the terminal when it exited.
    private var endedWithTerminal = false

    /// - Parameters:
    ///   - job: zklock's process group, which the shell tracks as the job.
    ///   - command: The program and its arguments, as bytes.
    ///   - mask: The signal mask to give the command.
    ///   - isQuiet: Whether to suppress all messages.
    init(
        socket: MessageSocket, job: pid_t, command: [[CChar]], mask: SignalMask, isQuiet: Bool,
        crashRelease: CrashRelease
    ) {
        self.crashRelease = crashRelease
        self.socket = socket
        self.command = command
        terminal = ForegroundTerminal(job: job)
        originalMask = mask
        limitMonitor = ProcessLimitMonitor(isQuiet: isQuiet)
    }

    /// Runs the event loop until the process exits. The loop can block because the process has no other threads.
    mutating func run() -> Never {
        ThisProcess.setName(Self.name)
        ThisProcess.setCommandLine(Self.name)
        // Block all signals except SIGCHLD, because the guardian acts only on requests from zklock. Blocking SIGTTOU
        // also allows it to change the terminal's foreground group.
        SignalMask.all.without(SIGCHLD).apply()
        SignalPipe.install(SIGCHLD)
        guard ThisProcess.becomeSubreaper() else { exit(ExitStatus.failed.rawValue) }
        while true {
            let hasMessage = wait()
            // SIGCHLD only serves to end the wait.
            _ = SignalPipe.read()
            // Reap first, so that a command that has already exited by itself is not treated as stopped by a request
            // that is read now.
            reap()
            processes.forgetEmptyGroup()
            recordDirectSignals()
            if let status, !stop.hasBegun { ended(status) }
            // Start only when no message is queued, because a later one can make the start request out of date.
            if hasMessage { receiveRequest() } else { startIfRequested() }
            stopWhenDue()
            limitMonitor.check()
        }
    }

    /// Blocks until a message or signal arrives, or the next deadline is reached.
    ///
    /// - Returns: Whether there is a message from zklock.
    private func wait() -> Bool {
        var descriptors = [
            pollfd(fd: socket.descriptor, events: Int16(POLLIN), revents: 0),
            pollfd(fd: SignalPipe.reader, events: Int16(POLLIN), revents: 0),
        ]
        let milliseconds = hasOnlyStrays ? min(pollTimeout, Self.strayPollInterval) : pollTimeout
        while true {
            let count = poll(&descriptors, nfds_t(descriptors.count), Int32(clamping: milliseconds))
            // Poll again before starting the command, because an interrupted poll may have missed a queued message.
            if count < 0, errno == EINTR, isAboutToStart { continue }
            return count > 0 && descriptors[0].revents != 0
        }
    }

    /// The milliseconds until the guardian has to act without an event, rounded up so that it does not wake too early.
    private var pollTimeout: Int64 {
        let due = child == nil ? limitMonitor.due : stop.nextDue
        if let due { return max(0, (due - BootTime.now + 999_999) / 1_000_000) }
        let unlimited: Int64 = -1
        // A pending start only has to check for queued messages.
        return start == nil ? unlimited : 0
    }

    private mutating func receiveRequest() {
        guard let (request, texts) = socket.receive(GuardianRequest.self) else { killAllAndExit() }
        handle(request, texts)
    }

    private mutating func handle(_ request: GuardianRequest, _ texts: [String]) {
        switch request {
        // zklock has all the threads that it needs, so the process limit can no longer make it hang.
        case .ready: limitMonitor.stopChecking()
        // The guardian may close this session if zklock dies.
        case .session: crashRelease.session = texts.first.flatMap { SessionRecord(text: $0) }
        // zklock has released the previous term's lock, so that term's command no longer counts once it has ended.
        case .waiting: crashRelease.hasStartedCommand = hasCommand
        case .start(let start):
            guard !hasCommand, let names = GrantNames(texts: texts) else { return }
            limitMonitor.stopChecking()
            stop = StopPlan(deadline: start.deadline, killAfter: start.killAfter, margin: start.margin)
            self.start = (start, names)
        case .extend(let deadline):
            stop.deadline = deadline
        case .signal(let number): forward(number)
        case .resume:
            guard let child, !hasCommandExited, !stop.hasBegun else { return }
            if hadTerminal, let terminal, terminal.isJobInForeground { terminal.give(to: child) }
            kill(-child, SIGCONT)
        case .stop:
            // If the command has just exited by itself, there is nothing left to stop.
            if isAboutToStart { cancelStart() } else if hasCommand { beginStop(overdue: false) }
        case .resign:
            guard isAboutToStart || hasCommand else { return }
            notify(.resigning)
            forward(start?.request.stopSignal ?? stopSignal)
        }
    }

    private var isAboutToStart: Bool { start != nil }
    /// Whether a command has been started, and its end has not been reported yet.
    var hasCommand: Bool { child != nil }
    private var hasCommandExited: Bool { status != nil }

    /// Forwards a signal to the command or, after its exit, to the processes that the guardian waits for.
    private mutating func forward(_ number: Int32) {
        if isAboutToStart {
            pendingSignals.append(number)
        } else if let child, !hasCommandExited {
            work.received(number)
            // This also remembers the command's processes before its exit can make strays of them.
            if work.stopSignals.contains(number) { processes.recordRequest(by: number, toGroup: child) }
            kill(-child, number)
        } else if let child, isWaitingForDescendants, number != SIGTSTP {
            forwardToDescendants(number, includingGroup: child)
        }
    }

    /// systemd and an enclosing zklock signal every process. The command can then exit before zklock forwards its own copy
    /// of the signal, but the guardian's copy is already pending.
    private mutating func recordDirectSignals() {
        guard hasCommand else { return }
        for number in ThisProcess.takePendingSignals(of: work.stopSignals) where !SignalPipe.isIgnored(number) {
            work.received(number)
        }
    }

    private mutating func forwardToDescendants(_ number: Int32, includingGroup group: pid_t) {
        if work.stopSignals.contains(number) { processes.recordRequest(by: number, toGroup: nil) }
        let wasSent = Descendants.send(number, to: processes.search(), includingGroup: group)
        if wasSent { work.received(number) }
        // A shell's background processes ignore SIGINT, but a user who presses Ctrl-C wants to stop them too.
        guard number == SIGINT, !stop.hasBegun else { return }
        // Continue as if the signal had killed the command, whose wait status would then be the signal's number.
        status = number
        endedWithTerminal = false
        ended(number)
    }

    private mutating func startIfRequested() {
        guard let start else { return }
        // Do not start a command that must be stopped immediately, because it might complete its work before the kill.
        guard BootTime.now < stop.stopDue else { return cancelStart() }
        self.start = nil
        begin(start.request, start.names)
        for number in pendingSignals { forward(number) }
        pendingSignals = []
    }

    private mutating func cancelStart() {
        start = nil
        pendingSignals = []
        stop = StopPlan()
        notify(.notStarted)
    }

    /// Launches the command, and reports the result to zklock.
    private mutating func begin(_ start: GuardianRequest.Start, _ names: GrantNames) {
        // From now on, a crash of zklock releases the lock early only with `--release-after-crash`.
        crashRelease.hasStartedCommand = true
        stopSignal = start.stopSignal
        work = WorkOutcome(stopSignal: stopSignal, enclosing: enclosingStopSignals, waitsForAll: start.waitsForAll)
        setenv(WorkOutcome.variable, work.variableValue, 1)
        setenv("ZKLOCK_PATH", names.path, 1)
        // This evaluates `NestedLock.all` while the environment still has the values set by the enclosing zklock.
        setenv(NestedLock.variable, NestedLock.nodes(and: names.otherNodes + [names.node]), 1)
        setenv("ZKLOCK_NODE", names.node, 1)
        setenv("ZKLOCK_TOKEN", "\(start.token)", 1)
        if let periodStart = start.periodStart { setenv("ZKLOCK_PERIOD_START", "\(periodStart)", 1) }
        let takesTerminal = start.takesTerminal && terminal?.isJobInForeground == true
        let process = ChildProcess(
            arguments: command, mask: originalMask, terminal: takesTerminal ? terminal?.descriptor : nil)
        // Ctrl-C reaches only the foreground group, so a process in the command's group reports it to zklock.
        if start.reportsTerminalSignals, terminal != nil { signalMonitor = TerminalSignalMonitor(reportingTo: socket) }
        do throws(ChildProcess.SpawnError) {
            killSwitch = try GroupKillSwitch()
            let pid = try process.start().get()
            killSwitch?.arm(for: pid)
            signalMonitor?.join(group: pid)
            child = pid
            processes = CommandProcesses(group: pid)
            notify(.started(pid: pid))
        } catch {
            // The child may have become the foreground group before the launch failed.
            if let terminal, takesTerminal { terminal.give(to: terminal.job) }
            signalMonitor?.stop()
            notify(.failed(error.code))
            // zklock derives its own exit status from that report, and starts no further command.
            exit(0)
        }
    }

    func notify(_ report: GuardianReport) {
        socket.send(report)
    }

    // MARK: Children

    /// Reaps exited children, which include the command and any orphans reparented to the guardian. Also
    /// handles a suspension of the command.
    private mutating func reap() {
        while hasCommand {
            var status: Int32 = 0
            let pid = waitpid(-1, &status, WNOHANG | WUNTRACED)
            guard pid > 0 else { return }
            if let signal = WaitStatus(status).suspendedBy {
                if pid == child { suspended(by: signal) } else { resumeIfStopping(pid, suspendedBy: signal) }
                continue
            }
            switch pid {
            case child: self.status = status
            case signalMonitor?.pid: signalMonitor = nil
            default: work.backgroundProcessExited(status: status)
            }
        }
    }

    /// Handles a suspension of the command. If it is part of job control, zklock is notified and suspends itself too.
    private mutating func suspended(by signal: Int32) {
        guard let child, !stop.hasBegun else { return }
        let isForeground = terminal?.group == child
        if let terminal, !isForeground, terminal.isJobInForeground, signal == SIGTTIN || signal == SIGTTOU {
            // The command started without the terminal because other processes in the job might use it. It has now
            // tried to access the terminal, so put it in the foreground.
            terminal.give(to: child)
            kill(-child, SIGCONT)
            return
        }
        // Another process stopped the command and is responsible for sending SIGCONT. The lock stays held meanwhile.
        if signal == SIGSTOP, !isForeground { return }
        // Without a terminal, there is no job control.
        guard terminal != nil else { return }
        hadTerminal = isForeground
        if isForeground { terminal?.takeBack(from: child) }
        notify(.suspended(signal))
    }

    /// A process that is stopping may need the terminal to restore its settings. If it cannot get that, it would keep the
    /// lock indefinitely, so the processes are stopped as after a crash.
    private mutating func resumeIfStopping(_ pid: pid_t, suspendedBy signal: Int32) {
        guard let child, let terminal, stop.passCount > 0, !stop.hasBegun, signal != SIGSTOP else { return }
        if terminal.isJobInForeground { terminal.give(to: child) }
        if terminal.group == getpgid(pid) { kill(-child, SIGCONT) } else { stopAll() }
    }

    /// Handles any processes that remain after the command has exited.
    private mutating func ended(_ status: Int32) {
        guard hasDescendants() else { return finish(status, left: 0) }
        let fatalSignal = WaitStatus(status).endedBy
        let wasKilled = fatalSignal != nil
        let wasAskedToStop = work.stopRequest != nil || fatalSignal.map(work.stopSignals.contains) == true
        if work.waitsForAll, !wasKilled {
            // This also applies after a request to stop, because the lock stays held until they have exited.
            beginWaitingForDescendants()
        } else if wasAskedToStop {
            // The request applies to them too, and gives them as much time as it gave the command.
            askRemainingProcessesToStop()
            beginWaitingForDescendants()
        } else if wasKilled {
            // The command has crashed, and its processes must not keep the next holder waiting.
            stopAll()
        } else {
            // The command has exited by itself, so assume that it has left them running on purpose.
            finish(status, left: 0)
        }
    }

    private mutating func beginWaitingForDescendants() {
        // This method runs again whenever the guardian wakes up.
        guard !isWaitingForDescendants else { return }
        isWaitingForDescendants = true
        // From now on, keyboard signals should go to zklock.
        takeTerminalBack()
        notify(.waitingForDescendants)
    }

    /// Reports the command's exit and resets the state, so that the command can be started again under a new lease.
    ///
    /// - Parameter left: The number of processes that could not be killed.
    mutating func finish(_ status: Int32, left: Int) {
        takeTerminalBack()
        // A command that was stopped or killed may not have restored the terminal's settings. A status above 128 is how
        // shells report termination by a signal.
        if stop.hasBegun || work.stopRequest != nil || WaitStatus(status).exitCode > 128 { terminal?.restoreModes() }
        // Processes that the command has left on purpose must survive the guardian.
        killSwitch.take()?.remove()
        if let signal = work.stopRequest { notify(.unfinished(signal)) }
        notify(.ended(status: status, stopped: isLost, left: left, hadTerminal: endedWithTerminal))
        child = nil
        self.status = nil
        stop = StopPlan()
        isLost = false
        hadTerminal = false
        endedWithTerminal = false
        isWaitingForDescendants = false
        processes = CommandProcesses()
        hasOnlyStrays = false
    }

    mutating func takeTerminalBack() {
        if let child, terminal?.takeBack(from: child) == true { endedWithTerminal = true }
        signalMonitor?.stop()
        signalMonitor = nil
    }
}

/// Decodes a status from `waitpid`. The C macros for this are not available in Swift.
struct WaitStatus {
    private let status: Int32

    init(_ status: Int32) {
        self.status = status
    }

    var suspendedBy: Int32? { status & 0xFF == 0x7F ? (status >> 8) & 0xFF : nil }
    var endedBy: Int32? { status & 0x7F != 0 && status & 0x7F != 0x7F ? status & 0x7F : nil }
    /// The exit status as shells report it.
    var exitCode: Int32 { endedBy.map { 128 + $0 } ?? (status >> 8) & 0xFF }
}
