/// A file through which the session of a crashed process is closed without waiting for its timeout.
///
/// The client holds a kernel lock on the file, and records its session there. The next process that gets that lock closes
/// the session: either the restarted client, or `zklock close-session`. If the file cannot be used, the client logs why
/// and works without it. Session files need Linux, and in-memory clients ignore them.
///
/// These limits apply:
///
/// - Swift's backtracer keeps a crashed process alive, often for longer than the session timeout. Set
///   `SWIFT_BACKTRACE=enable=no`, or `enable=yes,symbolicate=off`, whose backtrace takes about a second.
/// - The file contains the session's password, so only its owner can read it. Keep it in memory, as under `/run`.
/// - On NFS, or in a folder that Docker Desktop shares with its host, the kernel lock may not show whether the owner is
///   alive, so a live session could be closed. The same applies to the clone of a running virtual machine.
/// - If a file is locked, copied, damaged or unwritable, the affected session expires as usual. A copied or damaged
///   file is emptied, and one with unrelated contents is left unchanged.
/// - A forked child keeps the file locked. A program that the service has executed does not, so it can still be running
///   when the service's locks are freed.
/// - Only one process tries to close a session, and it waits up to ten minutes for the servers. If it exits first, the
///   session expires as usual.
/// - To close a session, the client must first connect to it, which restarts its timeout. If the connection fails at
///   that point, the locks last for another session timeout.
///
/// The variables `ZOOKEEPER_SESSION_FILE` and `ZOOKEEPER_SESSION_CLOSE_DELAY` apply to a service only if it reads its
/// settings from the environment.
///
/// - Warning: A dead holder's last database statement can still be running when the next holder starts. Check fencing
///   tokens, or set a ``closeDelay`` that outlasts every statement, and a longer session timeout. Fencing does not
///   cover semaphores or read locks, so their holders need a `closeDelay`.
public struct SessionFile: Hashable, Sendable {
    /// The file's path. Give each client its own, in an existing directory on a local file system.
    public var path: String

    /// The time between noticing that the process has died and closing its session, from zero to 10 minutes. The session
    /// can expire sooner, from about 2/3 of its timeout after the death.
    public var closeDelay: Duration

    /// Creates the setting. The client creates the file, and makes it readable only by its owner.
    public init(path: String, closeDelay: Duration = .zero) {
        self.path = path
        self.closeDelay = closeDelay
    }

    package static let closeDelays: ClosedRange<Duration> = .zero ... .seconds(600)

    var validationError: ZooKeeperError? {
        func invalid(_ detail: String) -> ZooKeeperError {
            ZooKeeperError(.invalidArgument, operation: "connect", detail: detail)
        }
        if path.isEmpty || path.utf8.contains(0) {
            return invalid("the session file's path must not be empty or contain a null character")
        }
        if path.containsPEMText {
            return invalid("the session file's path contains PEM text: set it to the path of a file")
        }
        return Self.closeDelays.contains(closeDelay)
            ? nil : invalid("the session file's closeDelay must be between zero and 10 minutes, but is \(closeDelay)")
    }
}
