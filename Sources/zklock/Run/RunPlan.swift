import ToolArguments
import ZooKeeper
import ZooKeeperLocks

/// The settings of a run.
struct RunPlan: Sendable {
    enum Voice: Sendable { case silent, normal, verbose }

    /// The contenders that may hold the lock together with this one.
    enum Share: Hashable, Sendable {
        case nobody, readers
        /// One of this many permits.
        case permits(Int, replacing: Int? = nil)
    }

    var path: NodePath
    /// The longest time to wait; `nil` for no limit. Zero takes the lock only if it is free.
    var timeout: Duration?
    var share = Share.nobody
    var naming = ContenderNaming.curator
    var label: String?
    var acl: [ACL]
    var conflictExitCode = ExitStatus.notObtained.rawValue
    var killAfter: Duration
    /// Whether the command line names `killAfter`.
    var isKillAfterChosen = false
    var ignoresRevocation = false
    /// The signal that asks the command to end.
    var stopSignal = StopSignal.usual
    /// Whether to keep the lock until everything that the command has started has ended.
    var waitsForAll = false
    /// The shortest time to keep the lock.
    var holdFor: Duration?
    var voice: RunVoice
    /// The program that is run, for messages.
    var program: String
    var configuration: ZooKeeperClient.Configuration
    /// Whether the lock is a leadership: a run that has lost it queues again.
    var isElection = false

    /// How long to look for a server. A run that does not wait for others allows time for a second attempt to connect,
    /// but no more.
    var connectLimit: Duration {
        guard let timeout else { return .seconds(10) }
        return timeout == .zero ? .seconds(2) : timeout
    }

    /// Returns the message that the command cannot be run.
    func refusal(_ fault: ProgramFault) -> String { "cannot run \(program): \(fault.reason)" }

    /// Returns a warning if the servers have raised the session timeout.
    func warning(granted: Duration) -> String? {
        let requested = configuration.sessionTimeout
        // Timeouts are negotiated in whole milliseconds.
        guard granted >= requested + .milliseconds(1) else { return nil }
        let remedy =
            ConnectionOptions.sessionTimeouts.contains(granted * 2)
            ? "use --session-timeout \(TimeoutCheck.argument(granted * 2))" : "lower their tickTime"
        return "the servers raised the session timeout from \(requested.brief) to \(granted.brief), probably their "
            + "minimum of 2 ticks. With less than 4 ticks, two clients can hold \(path) at the same time: \(remedy), "
            + "or check the tick with zklock doctor"
    }

    /// Warns if the lock is meant to be private, but its path exists and gives rights to everybody.
    func warnIfPathIsOpen(_ client: ZooKeeperClient) async {
        // If something is wrong with the servers, the wait itself reports it.
        guard acl == [.creator], let found = try? await client.acl(of: path).acl,
            found.contains(where: { $0.scheme == ACL.open.scheme })
        else { return }
        voice.error(
            "\(path): --private does not protect this lock, since its path exists and gives rights to everybody: "
                + "choose another path, or change its ACL")
    }

    /// Waits for the lock.
    ///
    /// - Parameter start: When the wait began.
    func acquire(
        _ client: ZooKeeperClient, since start: ContinuousClock.Instant,
        onPosition: @escaping @Sendable (QueuePosition) -> Void
    ) async throws -> Lease {
        let timeout = timeout.map { $0 == .zero ? $0 : max(.milliseconds(1), start + $0 - .now) }
        var options = DistributedLock.Options()
        options.label = label
        options.acl = acl
        options.naming = naming
        switch share {
        case .nobody:
            let lock = try DistributedLock(path, client: client, options: options)
            return try await lock.acquire(timeout: timeout, onPosition: onPosition)
        case .readers:
            let lock = try DistributedReadWriteLock(path, client: client, options: options)
            return try await lock.readLock.acquire(timeout: timeout, onPosition: onPosition)
        case .permits(let permits, let former):
            let semaphore = try DistributedSemaphore(
                path, permits: permits, replacing: former ?? permits, client: client, options: options)
            return try await semaphore.acquire(timeout: timeout, onPosition: onPosition)
        }
    }

    /// Returns the longest time between the request to end and the kill. While all is well, a lease lasts for at least
    /// a third of the session timeout. What is left of that is the outage that a command survives.
    static func killShare(of sessionTimeout: Duration) -> Duration { sessionTimeout / 5 }

    /// Returns how long before the end of the lease all processes have to be dead.
    static func margin(of sessionTimeout: Duration) -> Duration { sessionTimeout / 20 }
}
