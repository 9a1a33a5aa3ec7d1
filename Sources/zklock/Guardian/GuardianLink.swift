import Glibc
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperMutex
import _ZooKeeperProcessControl

final class GuardianLink: Sendable {
    let pid: pid_t
    private let socket: MessageSocket
    private let state = Locked(State())
    private let exited = Promise<Void>()

    /// How long the guardian has to exit after `shutDown()` before it is killed.
    private static let exitTimeout = Duration.seconds(1)

    private struct State {
        var lease: Lease?
        var lastDeadline: Int64 = 0
    }

    private enum DeadlineUpdate {
        case changed(Int64)
        case unchanged
        /// The lease is no longer that of a running command.
        case obsolete
    }

    /// The largest change of the deadline that is ignored, in nanoseconds. The clock conversion varies slightly even when
    /// the lease has not changed.
    private static let deadlineTolerance: Int64 = 100_000

    /// Forks the guardian, which starts the command later on request.
    ///
    /// A fork is almost instant, whereas executing a separate program would take longer than acquiring a free lock.
    /// Call this before any other thread is created.
    ///
    /// - Parameters:
    ///   - command: The program and its arguments, as bytes.
    ///   - mask: The signal mask to give the command.
    ///   - isQuiet: Whether the guardian omits its message when it terminates zklock; see ``ProcessLimitMonitor``.
    ///   - onReport: Called on a dedicated thread for each report, and with `nil` when the guardian has exited.
    /// - Throws: ``ZklockError`` if the process or file descriptor limit has been reached.
    init(
        command: [[CChar]], mask: SignalMask, isQuiet: Bool, crashRelease: CrashRelease,
        onReport: @escaping @Sendable (GuardianReport?) -> Void
    ) throws(ZklockError) {
        func failure() -> ZklockError {
            ZklockError("cannot create a guardian process for the command: \(String(cString: strerror(errno)))")
        }
        // Become a subreaper, so that this process inherits the guardian's children if the guardian dies.
        guard ThisProcess.becomeSubreaper(), let (parentEnd, guardianEnd) = MessageSocket.pair() else {
            throw failure()
        }
        let job = getpgrp()
        // Block signals across the fork, so that the guardian does not act on a Ctrl-C sent to the job before it has
        // left the job's process group.
        let before = SignalMask.current
        SignalMask.all.apply()
        ProcessLimitMonitor.installExitHandler()
        let pid = ThisProcess.fork()
        if pid == 0 {
            parentEnd.close()
            setpgid(0, 0)
            var guardian = Guardian(
                socket: guardianEnd, job: job, command: command, mask: mask, isQuiet: isQuiet,
                crashRelease: crashRelease)
            guardian.run()
        }
        before.apply()
        guardianEnd.close()
        guard pid > 0 else {
            parentEnd.close()
            throw failure()
        }
        self.pid = pid
        socket = parentEnd
        DetachedThread.start("zk-reports") { [exited] in
            while let (report, _) = parentEnd.receive(GuardianReport.self) { onReport(report) }
            onReport(nil)
            // The socket has closed, so the guardian has exited or is about to.
            waitpid(pid, nil, 0)
            exited.resolve(())
        }
    }

    func send(_ request: GuardianRequest, texts: [String] = []) {
        socket.send(request, texts: texts)
    }

    /// Sends the start request, then keeps the guardian updated with the lease deadline.
    ///
    /// - Parameter period: The interval between deadline updates.
    func start(_ start: GuardianRequest.Start, _ names: GrantNames, with lease: Lease, every period: Duration) {
        state.withLock { state in
            state.lease = lease
            state.lastDeadline = start.deadline
        }
        send(.start(start), texts: names.texts)
        scheduleDeadlineUpdate(lease, period)
    }

    /// Stops sending lease deadlines, because no command is running.
    func stopDeadlineUpdates() {
        state.withLock { $0.lease = nil }
    }

    /// Asks the guardian to exit.
    func shutDown() {
        send(.session)
        socket.finish()
        // A suspended guardian would not notice the closed socket, so kill it after a timeout.
        TimerThread.shared.schedule(at: .now + Self.exitTimeout) { [self] in killGuardian() }
    }

    /// Kills the guardian unless it has exited. This process then inherits its children.
    func killGuardian() {
        if exited.current == nil { kill(pid, SIGKILL) }
    }

    /// Waits for the guardian to exit. Also reaps any inherited processes that have exited, so that they are not passed
    /// on as zombies.
    func waitForExit() async {
        await exited.value()
        while waitpid(-1, nil, WNOHANG) > 0 {}
    }

    /// Sends the lease's deadline after each `period`. This runs on the timer thread, because other work could delay it on
    /// Swift's cooperative thread pool.
    private func scheduleDeadlineUpdate(_ lease: Lease, _ period: Duration) {
        TimerThread.shared.schedule(at: .now + period) { [self] in
            let update = state.withLock { state -> DeadlineUpdate in
                guard state.lease === lease else { return .obsolete }
                let deadline = BootTime.nanoseconds(lease.validUntil)
                guard abs(deadline - state.lastDeadline) > Self.deadlineTolerance else { return .unchanged }
                state.lastDeadline = deadline
                return .changed(deadline)
            }
            switch update {
            case .changed(let deadline): send(.extend(deadline))
            case .unchanged: break
            case .obsolete: return
            }
            scheduleDeadlineUpdate(lease, period)
        }
    }
}

/// An error of zklock itself.
struct ZklockError: Error, Hashable, CustomStringConvertible {
    let description: String

    init(_ description: String) {
        self.description = description
    }
}
