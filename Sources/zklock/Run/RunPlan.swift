import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

struct RunPlan: Sendable {
    enum Verbosity: Sendable { case silent, normal, verbose }

    /// Which other contenders may hold the lock at the same time as this one.
    enum Mode: Hashable, Sendable {
        case exclusive, shared
        /// One permit of a semaphore with the given permit count.
        case permits(Int, replacing: Int? = nil)
    }

    var path: NodePath
    /// The locks to acquire together with the one at `path`.
    var otherPaths: [NodePath] = []
    /// The maximum time to wait, or `nil` for no limit. With zero, the lock is acquired only if it is free.
    var timeout: Duration?
    var mode = Mode.exclusive
    var naming = ContenderNaming.curator
    var label: String?
    var acl: [ACL]
    var conflictExitCode = ExitStatus.notObtained.rawValue
    var killAfter: Duration
    /// Whether `killAfter` was specified on the command line.
    var isKillAfterExplicit = false
    var ignoresRevocation = false
    var stopSignal = StopSignal.defaultSignal
    /// Whether to hold the lock until all processes started by the command have exited.
    var waitsForAll = false
    /// How soon the lock is released if zklock is killed while it holds it, or `nil` to let the session expire.
    var crashReleaseDelay: Duration?
    /// The minimum time to hold the lock.
    var holdFor: Duration?
    /// The maximum time for which the command may run.
    var maxHold: Duration?
    /// The period in which zklock was invoked or that `--period` names, and in which the command succeeds at most once.
    var firing: Firing?
    /// The exit status if the command is skipped, or `nil` for one that depends on the reason.
    var skipExitCode: Int32?
    var reporter: StatusReporter
    /// The name of the program to run, for use in messages.
    var program: String
    var configuration: ZooKeeperClient.Configuration
    /// Whether this is `zklock elect`, which rejoins the queue after losing the lock.
    var isElection = false

    /// The paths of all locks, starting with the main one.
    var paths: [NodePath] { [path] + otherPaths }

    /// The time limit for connecting to a server. A `--try` run allows just enough time for a second attempt.
    var connectLimit: Duration {
        guard let timeout else { return .seconds(10) }
        return timeout == .zero ? .seconds(2) : timeout
    }

    /// Returns the error message for a command that cannot be run.
    func launchErrorMessage(_ fault: LaunchFailure) -> String { "cannot run \(program): \(fault.reason)" }

    /// Returns a warning if the session timeout is shorter than two ticks, or is far below the requested one.
    func warning(granted: Duration) -> String? {
        // A small reduction is common, and cron would send an email for each run.
        let isFarBelow = granted * 2 < configuration.sessionTimeout
        let risk = configuration.warning(forNegotiatedTimeout: granted)
        guard isFarBelow || risk != nil, let note = configuration.note(onLoweredTimeout: granted) else { return risk }
        return note + (risk.map { "; \($0)" } ?? "")
    }

    /// Waits for the lock.
    ///
    /// - Parameter start: When the wait began.
    func acquire(
        _ client: ZooKeeperClient, since start: ContinuousClock.Instant,
        onPosition: @escaping @Sendable (QueuePosition) -> Void
    ) async throws -> Lease {
        // Subtract the time already spent, but keep at least 1 ms, because zero means to try without waiting.
        let timeout = timeout.map { $0 == .zero ? $0 : max(.milliseconds(1), start + $0 - .now) }
        var options = DistributedLock.Options()
        options.label = label
        options.acl = acl
        options.naming = naming
        options.expectsBusyQueue = true
        switch mode {
        case .exclusive where !otherPaths.isEmpty:
            let locks = try MultiLock(paths, client: client, options: options)
            return try await locks.acquire(timeout: timeout, onPosition: onPosition)
        case .exclusive:
            let lock = try DistributedLock(path, client: client, options: options)
            return try await lock.acquire(timeout: timeout, onPosition: onPosition)
        case .shared:
            let lock = try DistributedReadWriteLock(path, client: client, options: options)
            return try await lock.readLock.acquire(timeout: timeout, onPosition: onPosition)
        case .permits(let permits, let previous):
            let semaphore = try DistributedSemaphore(
                path, permits: permits, replacing: previous, client: client, options: options)
            return try await semaphore.acquire(timeout: timeout, onPosition: onPosition)
        }
    }

    /// Returns the maximum time between the stop signal and SIGKILL. On a healthy connection, a lease always has at
    /// least 1/3 of the session timeout left. Whatever the kill delay leaves of that is the longest outage that a
    /// command survives.
    static func maximumKillAfter(of sessionTimeout: Duration) -> Duration { sessionTimeout / 5 }

    /// Returns how long before the lease expires all processes must have exited.
    static func margin(of sessionTimeout: Duration) -> Duration { sessionTimeout / 20 }
}
