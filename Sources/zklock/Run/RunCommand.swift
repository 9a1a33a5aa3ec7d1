import ArgumentParser
import ToolArguments
import ZooKeeper
import ZooKeeperLocks

struct RunCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "run",
        abstract: "Wait for a lock, run a command while holding it, and exit as the command did.",
        usage: "zklock run [<options>] <path> -- <command> [<argument> ...]",
        discussion: """
            Contenders are served in the order in which they ask, across all machines. The command has standard input, \
            output and error and the terminal to itself. It finds the lock in ZKLOCK_PATH, its znode in ZKLOCK_NODE \
            and the fencing token in ZKLOCK_TOKEN: a number that rises with every holder.

            When the lock is lost while the command runs, everything that the command has started is asked to end \
            (SIGTERM) and killed after --kill-after. Without a connection, that is done before the servers may give \
            the lock to the next contender. A command that was suspended (Ctrl-Z) for longer than the lock lasts is \
            killed.

            The lock is free when the command exits. Processes that it leaves behind go on without the lock, unless \
            --wait-for-all keeps it for them. What is left of a command that was killed is ended before the lock is \
            released.

            When somebody asks for the lock (`zklock revoke`), the command's process group gets a SIGTERM. The command \
            keeps the lock until it ends, however long that takes. --signal names another signal, for this and for a \
            lock that is lost.

            Ctrl-C stops the script around zklock as well, unless the command handles it and exits by itself.

            A run inside another run of the same lock is refused, since it would wait for itself. With --permits it \
            takes one more permit. If that permit cannot be granted until an enclosing run ends, a run without \
            --timeout fails with 125 after a second. When several holders each wait for one more permit, they can \
            deadlock, which zklock does not detect: set --timeout.

            Exit status: that of the command (128 + n if signal n ended it); 124 if the lock was not obtained in time; \
            123 if it was lost while the command ran, or before it could be started; 125 if zklock itself failed; 126 \
            if the command cannot be run; 127 if it is not found; 64 for a wrong command line.

            Examples:
              zklock run /locks/backup -- ./backup.sh /srv
              zklock run --try --conflict-exit-code 0 /locks/nightly -- ./report.sh
              zklock run --timeout 5m --label "deploy $USER" /locks/deploy -- make deploy
              zklock run --try --hold-for 10m /locks/nightly -- ./report.sh
              zklock run --shared /locks/data -- ./read.sh
              zklock run --permits 3 /locks/encoders -- ./encode.sh
            """)

    @OptionGroup var connection: ConnectionOptions

    @Option(
        help: .init("Give up after this time in all, and exit with 124.", valueName: "duration"),
        transform: Duration.init(argument:))
    var timeout: Duration?

    @Flag(name: .customLong("try"), help: "Do not wait for other contenders, and for a server at most 2s.")
    var onlyIfAvailable = false

    @Option(
        help: .init(
            "The exit status if the lock was not obtained in time. With 0, no message is printed either.",
            valueName: "number"))
    var conflictExitCode: Int32 = ExitStatus.notObtained.rawValue

    @Option(
        help: .init(
            "Keep the lock at least this long, even if the command ends earlier: for jobs that run once per interval.",
            valueName: "duration"),
        transform: Duration.init(argument:))
    var holdFor: Duration?

    @Flag(help: "Hold the lock together with other contenders that use --shared. One without it holds the lock alone.")
    var shared = false

    @Option(
        help: .init(
            "Hold one of this many permits. All contenders of the lock have to name the same number.",
            valueName: "number"))
    var permits: Int?

    @Option(
        help: .init(
            "With --permits: the former number, while other programs still name it; see zklock change.",
            valueName: "number"))
    var replacing: Int?

    @OptionGroup var options: CommandOptions

    mutating func validate() throws {
        guard !(onlyIfAvailable && timeout != nil) else {
            throw ValidationError("--try does not wait: leave out --timeout")
        }
        guard (0...255).contains(conflictExitCode) else {
            throw ValidationError("--conflict-exit-code \(conflictExitCode): choose 0 to 255")
        }
        guard !(shared && permits != nil) else { throw ValidationError("--shared or --permits, not both") }
        if let permits {
            guard (1...99_999_999).contains(permits) else {
                throw ValidationError("--permits \(permits): choose 1 or more, up to 99999999")
            }
            guard options.recognize == .curator else {
                throw ValidationError("--permits: other libraries have no such lock, so leave out --recognize")
            }
        }
        if let replacing {
            guard permits != nil else {
                throw ValidationError("--replacing names the former number of permits: name the new one with --permits")
            }
            guard (1...99_999_999).contains(replacing) else {
                throw ValidationError("--replacing \(replacing): choose 1 or more, up to 99999999")
            }
        }
        try options.validate(with: connection)
    }

    func run() throws {
        var plan = try options.plan(connection)
        plan.timeout = onlyIfAvailable ? .zero : timeout
        plan.share = shared ? .readers : permits.map { .permits($0, replacing: replacing) } ?? .nobody
        plan.conflictExitCode = conflictExitCode
        plan.holdFor = holdFor
        try options.carryOut(plan)
    }
}
