import Glibc
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperProcessControl

/// Signal handling and job control. When the terminal suspends the command, zklock suspends itself too, so that the
/// shell sees the job as stopped.
extension LockedRun {
    /// The longest time that a stop signal is expected to take to suspend this process.
    private static let suspensionDelay = Duration.milliseconds(200)
    /// How long to wait for the status line to be cleared before the shell prints its prompt.
    private static let flushTimeout = Duration.milliseconds(50)

    /// The signals that zklock catches and forwards to the command. The others either cannot be caught or concern
    /// zklock's own process: its faults, its children, its use of pipes and the terminal, and ``ProcessLimitMonitor``.
    private static let forwarded =
        [
            SIGHUP, SIGINT, SIGQUIT, SIGABRT, SIGUSR1, SIGUSR2, SIGALRM, SIGTERM, SIGCONT, SIGTSTP, SIGURG, SIGXCPU,
            SIGXFSZ, SIGVTALRM, SIGPROF, SIGWINCH, SIGIO, SIGPWR,
        ] + Array(__libc_current_sigrtmin()...__libc_current_sigrtmax())

    /// The forwarded signals that do not terminate zklock when no command is running.
    static let nonFatalSignals = [SIGUSR1, SIGUSR2, SIGURG, SIGWINCH, SIGTSTP, SIGCONT]

    /// The signals that request termination. SIGHUP is excluded because many services use it to reload their
    /// configuration, and SIGQUIT because some use it to print a thread dump.
    private static let terminationSignals = [SIGINT, SIGTERM]

    func catchSignals() {
        SignalPipe.catchSignals(Self.forwarded)
        SignalPipe.ignoreOutputSignals()
        SignalPipe.forward { [continuation] in continuation.yield(.signal($0)) }
    }

    /// - Returns: The outcome if zklock should exit now, or `nil` if it has to keep running.
    mutating func handleSignal(_ number: Int32) async -> RunOutcome? {
        if isSuspended, number == SIGCONT {
            resume()
            return nil
        }
        if isHoldingAfterExit {
            let ending = handleSignalAfterExit(number)
            if let ending { return ending }
            // The signal does not end `--hold-for`, but may still have to suspend or resume zklock below.
        }
        let hasCommand = hasRequestedStart && !isHoldingAfterExit
        guard hasCommand else { return await signalWithoutCommand(number) }
        // Record the signal even if the lock is still held. The lock may be lost while the command shuts down, and the
        // sender does not want zklock to start another term.
        if requestsTermination(number) { interruption = number }
        guardian.send(.signal(number))
        return nil
    }

    /// Handles a signal that the terminal sent to the command instead of zklock.
    mutating func handleTerminalSignal(_ number: Int32) {
        guard requestsTermination(number) else { return }
        isInterruptedAtTerminal = true
        workStoppedBy = number
    }

    private func requestsTermination(_ number: Int32) -> Bool {
        Self.terminationSignals.contains(number) || ([SIGHUP, SIGQUIT].contains(number) && mustStop)
    }

    /// Whether the command has to stop, even if the guardian has not reported that yet.
    private var mustStop: Bool { isStopping || loss != nil }

    /// Handles a signal while there is no command to forward it to.
    ///
    /// - Returns: The outcome if zklock should exit now, or `nil` if it has to keep running.
    mutating func signalWithoutCommand(_ number: Int32) async -> RunOutcome? {
        switch number {
        case SIGTSTP:
            reporter.clear()
            await reporter.flush(within: Self.flushTimeout)
            // Suspend only this process. The terminal has already signalled the rest of the job.
            SignalPipe.restoreDefault(number)
            kill(getpid(), number)
        // Catch SIGTSTP again, because the suspension has restored its default action.
        case SIGCONT: SignalPipe.install(SIGTSTP)
        case _ where Self.nonFatalSignals.contains(number): break
        default:
            interruption = interruption ?? number
            reporter.clear()
            // Only a wait in the queue has to end first, so that its znode is deleted.
            guard client != nil, !isBeginningAttempt else { return RunOutcome(signal: number) }
            waiter?.cancel()
        }
        return nil
    }

    /// Suspends zklock after the command was suspended. The lease is not renewed in the meantime, so the guardian kills
    /// the command if the lease is about to expire.
    mutating func suspend(by number: Int32) async {
        isSuspended = true
        await reporter.flush(within: Self.flushTimeout)
        if number == SIGSTOP {
            kill(getpid(), number)
        } else {
            // Suspend the whole job. The terminal stopped only the command, and the shell considers a job stopped only
            // when all of its processes are.
            SignalPipe.restoreDefault(number)
            kill(0, number)
        }
        // A shell without job control starts zklock with these signals ignored. zklock is then not suspended, and has
        // to resume the command itself because nothing else would.
        TimerThread.shared.schedule(at: .now + Self.suspensionDelay) { [continuation] in
            continuation.yield(.suspensionDelayElapsed)
        }
    }

    mutating func resume() {
        isSuspended = false
        SignalPipe.install(SIGTSTP)
        SignalPipe.ignoreOutputSignals()
        guard lease?.isHeld == true else { return guardian.send(.stop) }
        guardian.send(.resume)
    }
}
