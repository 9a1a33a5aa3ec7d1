/// A file through which the session of a crashed process is closed without waiting for its timeout.
///
/// The client holds a kernel lock on the file, and records its session there. The next process that gets that lock closes
/// the session: either the restarted client, or `zklock close-session`. If the file cannot be used, the client logs why
/// and works without it. Session files need Linux, and in-memory clients ignore them.
///
/// - Warning: A dead holder's last database statement can still be running when the next holder starts. Check fencing
///   tokens, or set a ``closeDelay`` that outlasts every statement, and a longer session timeout.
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
