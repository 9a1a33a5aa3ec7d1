import Glibc
import _ZooKeeperProcessControl

/// A helper process in the command's process group that reports Ctrl-C and Ctrl-\ to zklock.
///
/// The terminal sends these signals only to its foreground process group, which is the command's. If the command
/// handles the signal, its exit status does not show that the user interrupted it. The guardian cannot join the group
/// itself, because it has to survive a SIGKILL or SIGSTOP that is sent to the group.
struct TerminalSignalMonitor {
    /// The signal that stops the monitor. Linux delivers lower-numbered pending signals first, so an earlier key press
    /// is still reported.
    private static let exitSignal: Int32 = 16  // SIGSTKFLT
    /// The `si_code` of a signal from the terminal, as opposed to one from `kill`.
    private static let sentByTerminal: Int32 = 0x80  // SI_KERNEL

    let pid: pid_t

    /// Forks the monitor. The caller must be single-threaded, and must have blocked all terminating signals.
    ///
    /// - Returns: `nil` if the fork fails.
    init?(reportingTo socket: MessageSocket) {
        let guardian = getpid()
        pid = ThisProcess.fork()
        if pid == 0 { Self.run(socket, guardian: guardian) }
        guard pid > 0 else { return nil }
    }

    private static func run(_ socket: MessageSocket, guardian: pid_t) -> Never {
        let diesWithParent = ThisProcess.dieWithParent()
        // The guardian may have died before that call, in which case this process has another parent.
        guard diesWithParent, getppid() == guardian else { _exit(0) }
        var signals = sigset_t()
        sigemptyset(&signals)
        sigaddset(&signals, exitSignal)
        // Do not report signals that zklock's caller chose to ignore.
        for number in [SIGINT, SIGQUIT] where !SignalPipe.isIgnored(number) { sigaddset(&signals, number) }
        while true {
            var information = siginfo_t()
            let number = sigwaitinfo(&signals, &information)
            if number == exitSignal { _exit(0) }
            if number > 0, information.si_code == sentByTerminal {
                socket.send(GuardianReport.terminalSignal(number))
            }
        }
    }

    func join(group: pid_t) {
        setpgid(pid, group)
    }

    /// Stops the monitor and reaps it. When this returns, all of its reports have been sent.
    func stop() {
        kill(pid, Self.exitSignal)
        var status: Int32 = 0
        while true {
            // The monitor may have been suspended together with the command's group.
            kill(pid, SIGCONT)
            let result = waitpid(pid, &status, WUNTRACED)
            let wasInterrupted = result < 0 && errno == EINTR
            let isSuspended = result >= 0 && WaitStatus(status).suspendedBy != nil
            guard wasInterrupted || isSuspended else { return }
        }
    }
}
