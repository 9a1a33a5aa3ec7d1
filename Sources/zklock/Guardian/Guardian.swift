import Glibc
import ProcessControl
import ZooKeeper

/// The process between zklock and the command. It starts the command, and makes sure that nothing the command has
/// started outlives the lock.
///
///     zklock ── zk-guardian ── command ── …
///
/// Why a separate process, and not the parent-death signal? That signal reaches only the command, not what the command
/// has started. Programs with privileges drop it. And in a program with several threads it depends on the thread that
/// has forked.
///
/// The guardian is the parent of everything that runs under the lock, including processes that have left the command's
/// group or session (it is a *child subreaper*). It has a socket to zklock: however zklock dies, the socket closes, and
/// the guardian kills all processes. If the guardian is killed, zklock inherits its children in the same way, and kills
/// them.
///
/// zklock also tells the guardian when the lease ends, several times per session timeout. The guardian acts by itself
/// when that moment comes near, so a zklock that is stopped or starved does not keep the command running either.
///
/// This does not reach processes of another user (`sudo`), nor what another daemon starts on request (`at`,
/// `systemd-run`, `docker`), since that is not a descendant. Nor does it help if somebody kills zklock and its guardian
/// in the same instant.
struct Guardian {
    /// A name of its own, so that killing every process called zklock spares the guardians.
    private static let name = "zk-guardian"

    let socket: MessageSocket
    private let command: [[CChar]]
    private let terminal: ForegroundTerminal?
    private let originalMask: SignalMask
    /// The order to start, until it is carried out. Messages that came after it are read first: a process that was
    /// stopped reads old news before new.
    private var start: GuardianOrder.Start?
    /// Signals for a command that is not started yet.
    private var signals: [Int32] = []
    var child: pid_t?
    /// The command's status from `waitpid`, once it has ended.
    var status: Int32?
    var stop = StopPlan()
    private(set) var stopSignal = SIGTERM
    private var waitsForAll = false
    /// Whether the command has ended, and other processes are waited for.
    private var isOutlived = false
    /// Whether the lock was lost while the command ran.
    var isLost = false
    /// Whether the command was asked to give up the leadership.
    private var isResigning = false
    private var reserve: ProcessReserve
    /// The witness in the command's process group, until it is reaped.
    var witness: TerminalWitness?
    private var hadTerminal = false
    /// Whether the command had the terminal when it ended.
    private var endedWithTerminal = false

    /// - Parameters:
    ///   - job: The process group that the shell knows zklock by.
    ///   - command: The program and its arguments, as bytes.
    ///   - mask: The signals that the command should have blocked.
    ///   - isQuiet: Whether to write no messages, whatever happens.
    init(socket: MessageSocket, job: pid_t, command: [[CChar]], mask: SignalMask, isQuiet: Bool) {
        self.socket = socket
        self.command = command
        terminal = ForegroundTerminal(job: job)
        originalMask = mask
        reserve = ProcessReserve(isQuiet: isQuiet)
    }

    /// Runs until the end. This blocks: the process has no other thread.
    mutating func run() -> Never {
        ThisProcess.setName(Self.name)
        ThisProcess.setCommandLine(Self.name)
        // Only zklock gives orders, so all signals are blocked. With SIGTTOU blocked, the guardian may hand over the
        // terminal.
        SignalMask.all.without(SIGCHLD).apply()
        SignalPipe.install(SIGCHLD)
        guard ThisProcess.becomeSubreaper() else { exit(125) }
        while true {
            let isTold = wait()
            _ = SignalPipe.read()
            // This comes first: a command that has ended by itself did so before whatever zklock says now.
            reap()
            if let status, !stop.hasBegun { ended(status) }
            if isTold { listen() } else { beginIfTold() }
            stopWhenDue()
            reserve.check()
        }
    }

    /// Waits until something happens, or is due.
    ///
    /// - Returns: Whether there is a message from zklock.
    private func wait() -> Bool {
        var descriptors = [
            pollfd(fd: socket.descriptor, events: Int16(POLLIN), revents: 0),
            pollfd(fd: SignalPipe.reader, events: Int16(POLLIN), revents: 0),
        ]
        let due = child == nil ? reserve.due : stop.nextDue
        let milliseconds = due.map { max(0, ($0 - BootTime.now + 999_999) / 1_000_000) } ?? (start == nil ? -1 : 0)
        while true {
            let count = poll(&descriptors, nfds_t(descriptors.count), Int32(clamping: milliseconds))
            // An interruption does not mean that there is no message.
            if count < 0, errno == EINTR, start != nil { continue }
            return count > 0 && descriptors[0].revents != 0
        }
    }

    private mutating func listen() {
        guard let text = socket.receive() else { abandoned() }
        if let order = GuardianOrder(text: text) { carryOut(order) }
    }

    private mutating func carryOut(_ order: GuardianOrder) {
        switch order {
        case .ready: reserve.isEnough()
        case .start(let start):
            guard child == nil else { return }
            reserve.isEnough()
            stop = StopPlan(deadline: start.deadline, killAfter: start.killAfter, margin: start.margin)
            self.start = start
        case .extend(let deadline):
            stop.deadline = deadline
        case .signal(let number):
            if start != nil {
                signals.append(number)
            } else if let child, status == nil {
                kill(-child, number)
            } else if child != nil, isOutlived, number != SIGTSTP {
                ProcessTree.signalDescendants(number)
                // Processes that a shell has put into the background ignore this signal. But a person who types Ctrl-C
                // means all of them.
                guard number == SIGINT, !stop.hasBegun else { return }
                (status, endedWithTerminal) = (number, false)
                ended(number)
            }
        case .resume:
            guard let child, status == nil, !stop.hasBegun else { return }
            if hadTerminal, let terminal, terminal.isWithJob { terminal.give(to: child) }
            kill(-child, SIGCONT)
        case .stop:
            // If the command has just ended by itself, there is nothing left to stop.
            if start != nil { refuse() } else if child != nil { beginStop(overdue: false) }
        case .resign:
            guard start != nil || child != nil else { return }
            isResigning = true
            tell(.resigning)
            carryOut(.signal(start?.stopSignal ?? stopSignal))
        }
    }

    private mutating func beginIfTold() {
        guard let start else { return }
        // A command that would have to end at once is not started: it might be through before it is killed.
        guard BootTime.now < stop.stopDue else { return refuse() }
        self.start = nil
        begin(start)
        if let child { for number in signals { kill(-child, number) } }
        signals = []
    }

    private mutating func refuse() {
        (start, signals, stop, isResigning) = (nil, [], StopPlan(), false)
        tell(.refused)
    }

    private mutating func begin(_ start: GuardianOrder.Start) {
        (stopSignal, waitsForAll) = (start.stopSignal, start.waitsForAll)
        setenv("ZKLOCK_PATH", start.path, 1)
        // `NestedLock.all` is evaluated here, while the variables are still those of the zklock around.
        setenv(NestedLock.variable, NestedLock.nodes(and: start.node), 1)
        setenv("ZKLOCK_NODE", start.node, 1)
        setenv("ZKLOCK_TOKEN", start.token, 1)
        let foreground = start.takesTerminal && terminal?.isWithJob == true ? terminal?.descriptor : nil
        let process = ChildProcess(
            arguments: command, mask: originalMask, terminal: foreground)
        if start.reportsTypedSignals, terminal != nil { witness = TerminalWitness(reportingTo: socket) }
        switch process.start() {
        case .success(let pid):
            witness?.join(group: pid)
            child = pid
            tell(.started(pid: pid))
        case .failure(let error):
            // The terminal may have been given to the child before that failed.
            if let terminal, foreground != nil { terminal.give(to: terminal.job) }
            witness?.dismiss()
            tell(.failed(error.code))
            exit(0)
        }
    }

    func tell(_ report: GuardianReport) {
        socket.send(report.text)
    }

    // MARK: Children

    /// Collects the processes that have ended: the command, and those that have become children of this process.
    private mutating func reap() {
        while child != nil {
            var status: Int32 = 0
            let pid = waitpid(-1, &status, WNOHANG | WUNTRACED)
            guard pid > 0 else { return }
            if pid == witness?.pid, WaitStatus(status).suspendedBy == nil { witness = nil }
            guard pid == child else { continue }
            if let signal = WaitStatus(status).suspendedBy { suspended(by: signal) } else { self.status = status }
        }
    }

    private mutating func suspended(by signal: Int32) {
        guard let child, !stop.hasBegun else { return }
        let isForeground = terminal?.group == child
        if let terminal, !isForeground, terminal.isWithJob, signal == SIGTTIN || signal == SIGTTOU {
            // The command was not given the terminal, since other processes of the job may use it. But it needs it.
            terminal.give(to: child)
            kill(-child, SIGCONT)
            return
        }
        // Somebody else has suspended the command, and resumes it with a SIGCONT. It holds the lock until then.
        if signal == SIGSTOP, !isForeground { return }
        guard terminal != nil else { return }
        hadTerminal = isForeground
        if isForeground { terminal?.takeBack(from: child) }
        tell(.suspended(signal))
    }

    /// Deals with the processes that the command has left behind. A command that ended by itself left them on purpose,
    /// so they are waited for only on demand. The processes of a command that was killed, or has resigned, are ended:
    /// otherwise they would go on working after the next holder has begun.
    private mutating func ended(_ status: Int32) {
        guard hasDescendants() else { return finish(status, left: 0) }
        if WaitStatus(status).endedBy != nil { return endAll() }
        guard waitsForAll else { return isResigning ? endAll() : finish(status, left: 0) }
        // Each of these processes that ends leads here again.
        guard !isOutlived else { return }
        isOutlived = true
        // What is typed from here on is meant for zklock.
        takeTerminalBack()
        tell(.outlived)
    }

    /// Reports the end of the command. Another command may follow, under another lease.
    mutating func finish(_ status: Int32, left: Int) {
        takeTerminalBack()
        // Shells report a signal by such a number.
        if stop.hasBegun || WaitStatus(status).exitCode > 128 { terminal?.restoreModes() }
        tell(.ended(status: status, stopped: isLost, left: left, hadTerminal: endedWithTerminal))
        child = nil
        self.status = nil
        stop = StopPlan()
        (isLost, isResigning) = (false, false)
        (hadTerminal, endedWithTerminal, isOutlived) = (false, false, false)
    }

    mutating func takeTerminalBack() {
        if let child, terminal?.takeBack(from: child) == true { endedWithTerminal = true }
        witness?.dismiss()
        witness = nil
    }
}

/// Reads a status from `waitpid`. The C macros for it are not available in Swift.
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
