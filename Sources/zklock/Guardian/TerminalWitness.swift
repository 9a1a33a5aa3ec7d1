import Glibc
import ProcessControl

/// A process in the command's process group that reports Ctrl-C and Ctrl-\ to zklock.
///
/// The terminal sends these signals only to its foreground process group, which is the command's. If the command
/// handles the signal, its exit status does not show that the user interrupted it. The guardian cannot join the group
/// itself, because it has to survive a SIGKILL or SIGSTOP that is sent to the group.
struct TerminalWitness {
    /// The signal that ends the witness. Linux delivers pending signals with lower numbers first, so a key that was
    /// typed earlier is still reported.
    private static let dismissal: Int32 = 16  // SIGSTKFLT
    /// The `si_code` of a signal from the terminal, as opposed to one from `kill`.
    private static let sentByKernel: Int32 = 0x80  // SI_KERNEL

    let pid: pid_t

    /// Forks the witness. The caller must have one thread, and must have blocked all signals that could end a process.
    ///
    /// - Returns: `nil` if no process is available.
    init?(reportingTo socket: MessageSocket) {
        let guardian = getpid()
        pid = ThisProcess.fork()
        if pid == 0 { Self.run(socket, guardian: guardian) }
        guard pid > 0 else { return nil }
    }

    private static func run(_ socket: MessageSocket, guardian: pid_t) -> Never {
        guard ThisProcess.dieWithParent(), getppid() == guardian else { _exit(0) }
        var signals = sigset_t()
        sigemptyset(&signals)
        sigaddset(&signals, dismissal)
        // A signal that zklock's caller ignores is not meant to end anything.
        for number in [SIGINT, SIGQUIT] where !SignalPipe.isIgnored(number) { sigaddset(&signals, number) }
        while true {
            var information = siginfo_t()
            let number = sigwaitinfo(&signals, &information)
            if number == dismissal { _exit(0) }
            if number > 0, information.si_code == sentByKernel { socket.send(GuardianReport.typed(number).text) }
        }
    }

    func join(group: pid_t) {
        setpgid(pid, group)
    }

    /// Ends the witness and reaps it. When this returns, all of its reports have been sent.
    func dismiss() {
        kill(pid, Self.dismissal)
        var status: Int32 = 0
        while true {
            // The witness may have been stopped together with the command's group.
            kill(pid, SIGCONT)
            let result = waitpid(pid, &status, WUNTRACED)
            guard result < 0 ? errno == EINTR : WaitStatus(status).suspendedBy != nil else { return }
        }
    }
}
