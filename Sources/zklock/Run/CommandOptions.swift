public import ArgumentParser
import Glibc
import Logging
import ToolArguments
import ZooKeeper
public import ZooKeeperLocks

/// The options of commands that run something under a lock.
struct CommandOptions: ParsableArguments {
    @Option(help: .init("The label that others see in the queue (default: the command's name).", valueName: "text"))
    var label: String?

    @Option(
        help: .init(
            "How long a command that has lost the lock may take to end by itself (default: 2s). "
                + "At most a fifth of the session timeout, which is raised accordingly unless it is given.",
            valueName: "duration"),
        transform: Duration.init(argument:))
    var killAfter: Duration?

    @Option(
        help: .init(
            "The signal that asks the command to end when the lock is lost or somebody asks for it.",
            valueName: "name"))
    var signal = StopSignal.usual

    @Flag(help: "Hold the lock until everything that the command has started has ended, not only the command.")
    var waitForAll = false

    @Flag(name: [.customLong("private")], help: "Let only those who authenticate as you enter, see or break this lock.")
    var isPrivate = false

    @Option(
        help: .init(
            "The library whose programs have to recognize this contender. zklock itself waits for all of them.",
            valueName: "library"))
    var recognize = ContenderNaming.curator

    @Flag(help: "Do not ask the command to end when somebody asks for the lock (zklock revoke).")
    var ignoreRevocation = false

    @Flag(name: .shortAndLong, help: "Print no messages; the exit status tells the result.")
    var quiet = false

    @Flag(name: .shortAndLong, help: "Print on standard error what happens.")
    var verbose = false

    @Argument(help: "The lock, for example /locks/backup.", transform: ConnectionOptions.path)
    var path: NodePath

    @Argument(parsing: .postTerminator, help: "The command to run, after --.")
    var command: [String]

    private static let usualKillAfter = Duration.seconds(2)

    mutating func validate() throws {
        func demand(_ condition: Bool, _ message: String) throws {
            guard condition else { throw ValidationError(message) }
        }
        try demand(!command.isEmpty, "the command is missing: end with \(path) -- COMMAND")
        try demand(path != .root, "/ cannot be a lock: name a path below it")
        try demand(!(quiet && verbose), "--quiet or --verbose, not both")
        try demand(
            label?.utf8.count ?? 0 <= Owner.maximumLabelLength,
            "--label: at most \(Owner.maximumLabelLength) bytes")
    }

    /// Checks what depends on the options of both groups.
    func validate(with connection: ConnectionOptions) throws {
        if let killAfter {
            // If no session timeout is given, it is adapted to this value, up to the longest one.
            let timeout = connection.sessionTimeout ?? .seconds(600)
            let longest = RunPlan.killShare(of: timeout)
            guard killAfter <= longest else {
                throw ValidationError(
                    "--kill-after \(killAfter.brief): choose at most \(longest.brief), "
                        + "a fifth of a --session-timeout of \(timeout.brief)"
                )
            }
        }
        if isPrivate, !connection.namesCredential {
            throw ValidationError("--private needs a user and password: set ZKLOCK_AUTH or --auth-file")
        }
    }

    func plan(_ connection: ConnectionOptions) throws -> RunPlan {
        let killAfter = killAfter ?? Self.usualKillAfter
        let sessionTimeout = max(ConnectionOptions.usualSessionTimeout, killAfter * 6)
        let voice = RunVoice(quiet ? .silent : verbose ? .verbose : .normal)
        var configuration = try connection.configuration(
            sessionTimeout: min(sessionTimeout, .seconds(600)), isVerbose: verbose)
        // A command that begins later would be asked to end at once.
        let timeout = configuration.sessionTimeout
        configuration.leastForHolder = min(killAfter, RunPlan.killShare(of: timeout)) + RunPlan.margin(of: timeout) * 2
        // The client's threads keep the lock alive, so they must not wait for a reader of these messages.
        let handler = configuration.logger.handler
        configuration.logger = Logger(label: "zklock") { _ in PatientLogHandler(base: handler, writer: voice.writer) }
        return RunPlan(
            path: path,
            naming: recognize,
            label: label ?? command.first.map { String($0.split(separator: "/").last ?? "") },
            acl: isPrivate ? [.creator] : [.open],
            killAfter: killAfter,
            isKillAfterChosen: self.killAfter != nil,
            ignoresRevocation: ignoreRevocation,
            stopSignal: signal,
            waitsForAll: waitForAll,
            voice: voice,
            program: command.first ?? "",
            configuration: configuration)
    }

    /// Carries out `plan`, and exits as the command did, or with one of zklock's own statuses.
    func carryOut(_ plan: RunPlan) throws -> Never {
        var plan = plan
        // The run gives up by itself after `connectLimit`. The client gives up later, since it waits for its threads
        // before it reports that.
        plan.configuration.connectTimeout = min(plan.connectLimit + .seconds(10), .seconds(86_400))
        let command = RawArguments.command
        // A command that cannot be run is no reason to wait for the lock.
        if let name = command.first, let fault = ProgramFault.find(in: name) {
            if !quiet { Zklock.complain(plan.refusal(fault)) }
            Glibc.exit(ExitStatus(startError: fault.code).rawValue)
        }
        let run = try LockedRun(plan, command)
        Zklock.inTasks { [run] in
            var run = run
            await run.execute().carryOut()
        }
    }
}

extension ContenderNaming: ExpressibleByArgument {
    /// The library as people name it.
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
