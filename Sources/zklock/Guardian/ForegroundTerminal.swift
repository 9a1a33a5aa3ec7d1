import Glibc

/// The controlling terminal of this process. Its foreground process group receives keyboard input.
///
/// The process must have SIGTTOU blocked, which allows it to change the foreground group even from the background.
struct ForegroundTerminal {
    let descriptor: Int32
    /// The process group that the shell tracks as the job.
    let job: pid_t
    /// The terminal settings from before the command started.
    private let modes: termios?

    /// Returns `nil` if there is no terminal, as for daemons.
    init?(job: pid_t) {
        descriptor = open("/dev/tty", O_RDWR | O_CLOEXEC | O_NOCTTY)
        guard descriptor >= 0 else { return nil }
        self.job = job
        var modes = termios()
        self.modes = tcgetattr(descriptor, &modes) == 0 ? modes : nil
    }

    /// Restores the terminal settings after a command that was killed before it could restore them itself. This does
    /// not wait for pending output, because the terminal may be stopped.
    func restoreModes() {
        guard var modes, isJobInForeground else { return }
        tcsetattr(descriptor, TCSANOW, &modes)
    }

    var group: pid_t { tcgetpgrp(descriptor) }
    var isJobInForeground: Bool { group == job }

    func give(to group: pid_t) {
        tcsetpgrp(descriptor, group)
    }

    /// Returns the terminal to the job if the foreground group is the command's, or is a group that the command put in
    /// the foreground and that no longer exists.
    ///
    /// - Returns: Whether the foreground group was changed.
    @discardableResult
    func takeBack(from command: pid_t) -> Bool {
        let current = group
        guard current > 0, current != job else { return false }
        // An interactive command may put its own child groups in the foreground. Do not take the terminal from a group
        // that still exists, such as a shell that has reclaimed it in the meantime.
        guard current == command || (kill(-current, 0) != 0 && errno == ESRCH) else { return false }
        give(to: job)
        return true
    }
}
