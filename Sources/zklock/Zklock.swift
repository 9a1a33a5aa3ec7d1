import ArgumentParser
import Glibc
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperProcessControl
import _ZooKeeperToolArguments

@main
struct Zklock: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "zklock",
        abstract: "Run commands under a fair distributed lock in ZooKeeper, and inspect or manage locks.",
        discussion: """
            Examples:
              zklock run /locks/backup -- ./backup.sh
              zklock run --try /locks/nightly -- ./report.sh
              zklock run --timeout 5m --label deploy /locks/deploy -- make deploy
              zklock elect /services/importer -- ./importer
              zklock ls /locks
              zklock watch /locks/deploy
              zklock wait --timeout 10m /locks/backup
              zklock job show /jobs/nightly
              zklock result show /payments/order-17
              zklock revoke /locks/deploy --reason "hotfix" --wait 30s
              zklock break /locks/deploy --token 4294967312

            Specify the servers with --servers or ZKLOCK_SERVERS. Without them, zklock uses a service's \
            ZOOKEEPER_SERVERS and its other ZOOKEEPER_ variables, or else localhost:2181. For servers that \
            require TLS or SASL, see the options of any subcommand: zklock help run.
            """,
        version: "zklock 3.0.0",
        subcommands: [
            RunCommand.self, ElectCommand.self, ListCommand.self, WatchCommand.self, TestCommand.self,
            WaitCommand.self, JobCommand.self, ResultCommand.self, UsageCommand.self, DeadlocksCommand.self,
            RevokeCommand.self, BreakCommand.self,
            ChangeCommand.self, CloseSessionCommand.self,
            CreateRootCommand.self, DoctorCommand.self, BenchCommand.self,
        ]
    )

    static func main() {
        Interruption.emulateDefaultActionsInFirstProcess()
        StandardDescriptors.reserveClosed()
        _ = RawArguments.originalMask
        HeldByEnclosingProcess.set(NestedLock.all.map(\.node))
        do {
            // Without this check, zklock would print its help and exit with 0.
            guard !ProcessArguments.bytes.isEmpty else {
                throw ZklockError("cannot read the command line: check that /proc is mounted")
            }
            try start(command(for: RawArguments.argumentsToParse(ProcessArguments.text)))
        } catch {
            terminate(with: error)
        }
    }

    /// Parses the arguments.
    ///
    /// Parsing accounts for most of the start-up time before zklock connects. If the first argument is a subcommand,
    /// that subcommand therefore parses the rest directly. If the arguments are invalid or request help, they are
    /// parsed again from the root command, so that the output shows the full command name.
    private static func command(for arguments: [String]) throws -> any ParsableCommand {
        let subcommand = configuration.subcommands.first { $0.configuration.commandName == arguments.first }
        if let command = try? subcommand?.parseAsRoot(Array(arguments.dropFirst())) { return command }
        try RawArguments.rejectUnquotedCronExpression(in: arguments)
        return try parseAsRoot(arguments)
    }

    private static func start(_ command: sending any ParsableCommand) throws -> Never {
        guard let command = command as? any AsyncParsableCommand else {
            var command = command
            try command.run()
            finish()
        }
        runAsync(command)
    }

    private static func runAsync(_ command: sending some AsyncParsableCommand) -> Never {
        runAsync(cleansUp: command is any CleansUp) {
            var command = command
            try await command.run()
        }
    }

    /// Runs `body` in a task, then exits. This is where the process starts its first additional threads.
    ///
    /// - Parameter cleansUp: Whether a termination signal cancels `body` and waits for it to finish, instead of
    ///   terminating zklock immediately.
    static func runAsync(cleansUp: Bool = false, _ body: sending @escaping @concurrent () async throws -> Void) -> Never
    {
        // If a reader such as `head` closes the pipe early, zklock must survive long enough to delete its znodes.
        if cleansUp { SignalPipe.ignoreOutputSignals() }
        let task = Task {
            do {
                try await body()
                Interruption.exitIfSignalled()
                finish()
            } catch {
                Interruption.exitIfSignalled()
                terminate(with: error)
            }
        }
        if cleansUp { Interruption.cancelOnSignal(task) }
        // Park the main thread. `pause` returns whenever a signal is handled, so call it in a loop.
        while true { pause() }
    }
}

/// The exit statuses that zklock sets itself.
enum ExitStatus: Int32, CaseIterable {
    /// `--once-per` did not run the command, although its period has not succeeded.
    case skipped = 122
    /// The lock was lost while the command ran, or before it could be started.
    case lost = 123
    /// The wait for the lock timed out.
    case notObtained = 124
    /// zklock itself failed, for example because of a connection failure, a missing permission or a wrong token.
    case failed = 125
    /// The command was found, but it cannot be run.
    case cannotRun = 126
    /// The command was not found.
    case notFound = 127

    /// Maps the `errno` of a failed command launch to an exit status.
    init(startError: Int32) {
        self = startError == ENOENT ? .notFound : .cannotRun
    }
}
