import Glibc
import ZooKeeper
import _ZooKeeperProcessControl
import _ZooKeeperToolArguments

/// Detects, from within the guardian, that no more processes or threads can be created. zklock cannot report this
/// itself, because it would silently wait for a thread and has none left to print a message. The guardian needs no
/// additional threads.
struct ProcessLimitMonitor {
    /// The signal that the guardian uses to terminate zklock. Nothing else sends it.
    private static let signal: Int32 = 16  // SIGSTKFLT
    private static let interval: Int64 = 500_000_000

    let isQuiet: Bool
    /// When to check next, or `nil` once zklock has all the threads that it needs.
    private(set) var due: Int64? = BootTime.now + interval
    private var failedForks = 0
    /// The process ID of zklock, which forked the guardian.
    private let zklock = getppid()

    init(isQuiet: Bool) {
        self.isQuiet = isQuiet
    }

    /// Installs a handler in zklock that exits with status 125 when the guardian sends the signal.
    static func installExitHandler() {
        Glibc.signal(signal) { _ in _exit(125) }
    }

    mutating func stopChecking() { due = nil }

    /// Tries a test fork if one is due, and terminates zklock after two consecutive failures.
    ///
    /// At the process limit, zklock would silently wait for a thread, and has none left to report that.
    mutating func check() {
        guard let due, BootTime.now >= due else { return }
        self.due = BootTime.now + Self.interval
        let pid = ThisProcess.fork()
        if pid == 0 { _exit(0) }
        guard pid < 0 else {
            waitpid(pid, nil, 0)
            failedForks = 0
            return
        }
        let reason = String(cString: strerror(errno))
        failedForks += 1
        guard failedForks == 2 else { return }
        if !isQuiet {
            Terminal.write(
                "zklock: cannot create more threads or processes (\(reason)): "
                    + "raise `ulimit -u` or the container's process limit\n",
                to: STDERR_FILENO)
        }
        // A different parent means that zklock has already exited and the guardian was reparented.
        if getppid() == zklock { kill(zklock, Self.signal) }
    }
}
