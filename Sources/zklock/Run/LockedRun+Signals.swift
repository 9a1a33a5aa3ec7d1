import Glibc
import ZooKeeper
import ZooKeeperLocks

/// Signals and job control. The terminal suspends the command; then this process suspends itself, so that the shell
/// notices.
extension LockedRun {
    /// The longest time until a suspension begins.
    private static let suspensionDelay = Duration.milliseconds(200)
    /// Time for the waiting line to disappear before the shell's prompt appears.
    private static let patience = Duration.milliseconds(50)

    /// The signals that are caught and forwarded to the command. The others cannot be caught, or concern zklock's own
    /// process: its faults, its children, its use of pipes and the terminal, and ``ProcessReserve``.
    private static let forwarded =
        [
            SIGHUP, SIGINT, SIGQUIT, SIGABRT, SIGUSR1, SIGUSR2, SIGALRM, SIGTERM, SIGCONT, SIGTSTP, SIGURG, SIGXCPU,
            SIGXFSZ, SIGVTALRM, SIGPROF, SIGWINCH, SIGIO, SIGPWR,
        ] + Array(__libc_current_sigrtmin()...__libc_current_sigrtmax())

    /// The forwarded signals that do not end zklock while no command runs.
    static let harmless = [SIGUSR1, SIGUSR2, SIGURG, SIGWINCH, SIGTSTP, SIGCONT]

    /// The signals that ask a program to end. SIGHUP is not one of them, since many services read their configuration
    /// again on it, nor is SIGQUIT, on which others print what their threads do.
    private static let ending = [SIGINT, SIGTERM]

    func catchSignals() {
        SignalPipe.catchSignals(Self.forwarded)
        SignalPipe.ignoreTroubleWithMessages()
        SignalPipe.forward { [feed] in feed.yield(.signal($0)) }
    }

    /// - Returns: How to end, if nothing has to end before that.
    mutating func signal(_ number: Int32) async -> RunEnding? {
        if isSuspended, number == SIGCONT {
            resume()
            return nil
        }
        if kept != nil, let ending = signalWhileKeeping(number) { return ending }
        guard lease != nil, kept == nil else { return await signalWithoutCommand(number) }
        // This matters even if the lock is not lost yet. It may be lost while the command is ending, and whoever sent
        // the signal does not want another term.
        if asksToEnd(number) { interruption = number }
        guardian.send(.signal(number))
        return nil
    }

    /// Handles a signal that the terminal has sent to the command instead of zklock.
    mutating func typed(_ number: Int32) {
        if asksToEnd(number) { isInterruptedAtTerminal = true }
    }

    private func asksToEnd(_ number: Int32) -> Bool {
        Self.ending.contains(number) || [SIGHUP, SIGQUIT].contains(number) && hasToEnd
    }

    /// Whether the command has to end, whatever the guardian has reported so far.
    private var hasToEnd: Bool { isStopping || loss != nil }

    private mutating func signalWithoutCommand(_ number: Int32) async -> RunEnding? {
        switch number {
        case SIGTSTP:
            voice.clear()
            await voice.flush(within: Self.patience)
            // The terminal has sent the signal to the rest of the job as well.
            SignalPipe.restoreDefault(number)
            kill(getpid(), number)
        case SIGCONT: SignalPipe.install(SIGTSTP)
        case _ where Self.harmless.contains(number): break
        default:
            interruption = interruption ?? number
            voice.clear()
            // Without a client there is nothing to clean up.
            guard client != nil else { return RunEnding(signal: number) }
            waiter?.cancel()
        }
        return nil
    }

    /// Suspends this process after the command was suspended. Meanwhile nobody keeps the lock alive, so the guardian
    /// kills the command when the lease runs out.
    mutating func suspend(by number: Int32) async {
        isSuspended = true
        await voice.flush(within: Self.patience)
        if number == SIGSTOP {
            kill(getpid(), number)
        } else {
            // This suspends the whole job. The terminal has suspended only the command, and the shell takes the job for
            // suspended only when all of it is.
            SignalPipe.restoreDefault(number)
            kill(0, number)
        }
        // A shell without job control has these signals ignored. Then this process is not suspended, and nobody else
        // would resume the command.
        TimerThread.shared.schedule(at: .now + Self.suspensionDelay) { [feed] in feed.yield(.awake) }
    }

    mutating func resume() {
        isSuspended = false
        SignalPipe.install(SIGTSTP)
        SignalPipe.ignoreTroubleWithMessages()
        guard lease?.isHeld == true else { return guardian.send(.stop) }
        guardian.send(.resume)
    }
}
