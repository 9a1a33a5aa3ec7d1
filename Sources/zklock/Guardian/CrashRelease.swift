import Glibc
import Logging
import ZooKeeper

/// Lets the guardian close the session of a zklock that was killed. Their socket takes the place of a session file.
struct CrashRelease {
    /// How long the guardian tries to close the session, in addition to the delay.
    private static let closeTimeout = Duration.seconds(20)

    private var configuration: ZooKeeperClient.Configuration
    private let holderDelay: Duration?
    private let zklock: pid_t = getpid()
    /// `nil` if zklock has no session, or ends it itself.
    var session: SessionRecord?
    /// Whether a command has been started under the lock that the session holds.
    var hasStartedCommand: Bool = false

    /// Call this in zklock, before the fork.
    init(_ plan: RunPlan) {
        configuration = plan.configuration
        holderDelay = plan.crashReleaseDelay
        configuration.logger = Logger(label: "zklock") { _ in SwiftLogNoOpLogHandler() }
        configuration.connectTimeout = .seconds(4)
    }

    /// Exits the guardian. Call this once zklock's socket has closed.
    ///
    /// If zklock has died, this first closes its session where that is safe, so that others need not wait for its
    /// expiry.
    func exit() -> Never {
        // There is no record if zklock has no session, or ends it itself.
        guard var dead = session else { Glibc.exit(0) }
        // Remote work can outlast a command, so its lock is released early only if `--release-after-crash` has set
        // `holderDelay`.
        guard let delay = hasStartedCommand ? holderDelay : .zero else { Glibc.exit(0) }
        // A remaining process of the command, or zklock itself, may still rely on the lock.
        guard !hasChildren else { Glibc.exit(0) }
        let hasZklockExited = waitForZklockToExit()
        guard hasZklockExited else { Glibc.exit(0) }
        dead.closeDelay = delay
        // A script may be waiting for the end of the command's output.
        StandardDescriptors.detachInputAndOutput()
        dup2(STDOUT_FILENO, STDERR_FILENO)
        // This ends the process even if it cannot start any thread.
        signal(SIGALRM) { _ in _exit(0) }
        SignalMask.all.without(SIGALRM).apply()
        alarm(UInt32((delay + Self.closeTimeout).components.seconds))
        Zklock.runAsync { [configuration, dead] in
            _ = try await ZooKeeperClient.with(configuration) { try await $0.closeSession(of: dead) }
        }
    }

    private var hasChildren: Bool {
        while waitpid(-1, nil, WNOHANG) > 0 {}
        return waitpid(-1, nil, WNOHANG) >= 0 || errno != ECHILD
    }

    /// A dying process closes its sockets shortly before its children get a new parent.
    private func waitForZklockToExit() -> Bool {
        for _ in 0..<500 where getppid() == zklock { usleep(2000) }
        return getppid() != zklock
    }
}
