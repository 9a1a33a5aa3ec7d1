public import ArgumentParser
import Glibc
import Logging
import ZooKeeper
public import ZooKeeperLocks
import _ZooKeeperProcessControl
import _ZooKeeperToolArguments

/// The options shared by the subcommands that run a command under a lock.
struct CommandOptions: ParsableArguments {
    @Option(help: .init("The label shown in the lock's queue (default: the command's name).", valueName: "text"))
    var label: String?

    @Option(
        help: .init(
            "How long the command has to exit after the lock is lost, before it is killed (default: 2s). "
                + "Limited to a fifth of the session timeout, which is raised to fit unless you set it.",
            valueName: "duration"),
        transform: Duration.init(argument:))
    var killAfter: Duration?

    @Option(
        help: .init(
            "The signal to send to the command when the lock is lost or revoked.",
            valueName: "name"))
    var signal = StopSignal.defaultSignal

    @Flag(help: "Hold the lock until the command and all processes that it started have exited.")
    var waitForAll = false

    @Option(
        help: .init(
            "If zklock is killed, release the lock this long after the command's processes have ended, unless the session "
                + "expires first. Use 0s only with fencing, or if no remote work outlasts the command.",
            valueName: "delay"),
        transform: Duration.init(argument:))
    var releaseAfterCrash: Duration?

    @Flag(
        name: [.customLong("private")],
        help: "Allow only clients with your credentials to acquire, inspect or break this lock.")
    var isPrivate = false

    @Option(
        help: .init(
            "The library whose clients must recognize this contender. "
                + "zklock itself respects the contenders of all these libraries.",
            valueName: "library"))
    var recognize = ContenderNaming.curator

    @Flag(help: "Do not signal the command when another client revokes the lock (zklock revoke).")
    var ignoreRevocation = false

    @Flag(name: .shortAndLong, help: "Print no messages. Only the exit status reports the result.")
    var quiet = false

    @Flag(name: .shortAndLong, help: "Print progress details to standard error.")
    var verbose = false

    @Argument(help: "The lock path, for example /locks/backup.", transform: ConnectionOptions.path)
    var path: NodePath

    @Argument(parsing: .postTerminator, help: "The command to run, after --.")
    var command: [String]

    static let defaultKillAfter = Duration.seconds(2)
    /// The client rejects a timeout of more than one day.
    private static let longestConnectTimeout = Duration.seconds(86_400)

    mutating func validate() throws {
        func require(_ condition: Bool, _ message: String) throws {
            guard condition else { throw ValidationError(message) }
        }
        try require(!command.isEmpty, "no command to run: put it after --, as in \(path) -- COMMAND")
        try require(path != .root, "/ cannot be a lock: specify a path below it")
        try require(
            SessionFile.closeDelays.contains(releaseAfterCrash ?? .zero),
            "--release-after-crash must be at most 10 minutes")
        try require(!(quiet && verbose), "use either --quiet or --verbose, not both")
        try require(
            (label?.utf8.count ?? 0) <= Owner.maximumLabelLength,
            "--label must be at most \(Owner.maximumLabelLength) bytes long")
    }

    /// Validates the options that depend on the connection options.
    func validate(with connection: ConnectionOptions) throws {
        if let killAfter {
            // Without --session-timeout, the timeout is raised to fit --kill-after, up to the 10-minute maximum.
            let timeout = connection.sessionTimeout ?? ConnectionOptions.sessionTimeouts.upperBound
            let longest = RunPlan.maximumKillAfter(of: timeout)
            guard killAfter <= longest else {
                throw ValidationError(
                    "--kill-after must be at most \(longest.brief) (a fifth of a \(timeout.brief) session timeout), "
                        + "but is \(killAfter.brief)"
                )
            }
        }
        if isPrivate, !connection.hasCredentialSource {
            throw ValidationError(
                "--private needs a user and password or another identity: set ZKLOCK_AUTH, --auth-file, --sasl-file, "
                    + "--kerberos or --tls-cert")
        }
    }

    func plan(_ connection: ConnectionOptions) throws -> RunPlan {
        let killAfter = killAfter ?? Self.defaultKillAfter
        // --kill-after is limited to a fifth of the session timeout, so raise the default timeout to six times
        // --kill-after, which is more than that limit requires.
        let sessionTimeout = max(ConnectionOptions.defaultSessionTimeout, killAfter * 6)
        let reporter = if quiet { StatusReporter(.silent) } else { StatusReporter(verbose ? .verbose : .normal) }
        var configuration = try connection.configuration(
            sessionTimeout: min(sessionTimeout, ConnectionOptions.sessionTimeouts.upperBound),
            isVerbose: verbose, isQuiet: quiet)
        let timeout = configuration.sessionTimeout
        // Require this much lease time at the grant. With less, the command would be stopped as soon as it started.
        configuration.minimumLeaseForHolder =
            min(killAfter, RunPlan.maximumKillAfter(of: timeout)) + RunPlan.margin(of: timeout) * 2
        // The client's threads keep the lock alive, so they must never block on writing a log message.
        let handler = configuration.logger.handler
        configuration.logger = Logger(label: "zklock") { _ in
            NonBlockingLogHandler(base: handler, writer: reporter.writer)
        }
        return RunPlan(
            path: path,
            naming: recognize,
            label: label ?? command.first.map { String($0.split(separator: "/").last ?? "") },
            acl: isPrivate ? [.creator] : [.open],
            killAfter: killAfter,
            isKillAfterExplicit: self.killAfter != nil,
            ignoresRevocation: ignoreRevocation,
            stopSignal: signal,
            waitsForAll: waitForAll,
            crashReleaseDelay: releaseAfterCrash,
            reporter: reporter,
            program: command.first ?? "",
            configuration: configuration)
    }

    /// Executes `plan`, then exits with the command's status or with one of zklock's own.
    func execute(_ plan: RunPlan) throws -> Never {
        ThisProcess.shareMallocArena()
        var plan = plan
        // The run enforces `connectLimit` itself. The client's timeout is set later than that, because the client waits
        // for its threads before it reports a timeout.
        plan.configuration.connectTimeout = min(plan.connectLimit + .seconds(10), Self.longestConnectTimeout)
        let command = RawArguments.command
        // Fail before waiting for the lock if the command cannot be run anyway.
        if let name = command.first, let fault = LaunchFailure.find(in: name) {
            if !quiet { Zklock.printMessage(plan.launchErrorMessage(fault)) }
            Glibc.exit(ExitStatus(startError: fault.code).rawValue)
        }
        let run = try LockedRun(plan, command)
        Zklock.runAsync { [run] in
            var run = run
            await run.execute().terminate()
        }
    }
}

extension ContenderNaming: ExpressibleByArgument {
    /// The library's name on the command line.
    private var library: String {
        switch self {
        case .curator: "curator"
        case .kazoo: "kazoo"
        case .goZookeeper: "go-zookeeper"
        }
    }

    public init?(argument: String) {
        guard let naming = Self.allCases.first(where: { $0.library == argument }) else { return nil }
        self = naming
    }

    public static var allValueStrings: [String] { allCases.map(\.library) }
    public var defaultValueDescription: String { library }
}
