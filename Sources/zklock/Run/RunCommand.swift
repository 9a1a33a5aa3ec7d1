import ArgumentParser
import FoundationEssentials
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperProcessControl
import _ZooKeeperToolArguments

struct RunCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "run",
        abstract: "Wait for a lock, run a command while holding it, and exit with the command's status.",
        usage: "zklock run [<options>] <path> -- <command> [<argument> ...]",
        discussion: """
            The lock is granted in the order in which it was requested, across all machines. The command has exclusive \
            use of standard input, output and error, and of the terminal. It receives the lock path in ZKLOCK_PATH, \
            its znode in ZKLOCK_NODE and the fencing token in ZKLOCK_TOKEN. The fencing token is a number that \
            increases with each new holder.

            If the lock is lost while the command is running, the command and all processes that it started receive \
            SIGTERM and are killed after --kill-after. If the connection is lost, this happens before the servers can \
            grant the lock to the next contender. A command that stays suspended (Ctrl-Z) until the lease expires is \
            killed.

            The lock is released when the command exits. Any processes that it leaves behind keep running without the \
            lock, unless you pass --wait-for-all. If the command was asked to stop or killed by a signal, its remaining \
            processes are stopped before the lock is released.

            If another client revokes the lock (`zklock revoke`), the command's process group receives SIGTERM. The \
            lock stays held until its processes exit, however long that takes. Use --signal to send a different signal \
            on both revocation and loss.

            With --once-per, zklock exits with 0 without running the command if the command has already succeeded, on \
            any machine, in the period in which zklock was invoked. The periods day, week (from Monday) and month \
            follow the local calendar. A duration is counted from the Unix epoch, so 1d starts at midnight UTC. If the \
            command fails or is asked to stop, the next invocation runs it again. The command receives the start of the period in \
            ZKLOCK_PERIOD_START, in seconds since the epoch. `zklock job` shows, stops and pauses the job. To repeat \
            a failed or stopped period by hand, name it with --period, which also overrides a pause. zklock prints \
            nothing only if the command succeeds, or the same job has completed the period or is running it. A \
            path records one job, so give each job its own, and pass a common lock to --also if they must not overlap. \
            If a job's arguments vary, give it a --label.

            Ctrl-C also stops the script that called zklock, unless the command handles the signal and exits normally.

            A run nested inside another run of the same lock is rejected, because it would deadlock. With --permits, a \
            nested run acquires an additional permit. If that permit cannot be granted until an enclosing run exits, a \
            run without --timeout fails with status 125 after one second. Several holders that each wait for an \
            additional permit can still deadlock. Set --timeout, or check with zklock deadlocks.

            Exit status: the command's own status (128 + n if signal n terminated it); 124 if the lock was not \
            acquired in time; 123 if the lock was lost while the command was running or before it could start, or if \
            --max-hold or `zklock job stop` stopped the command; 122 if --once-per skipped a period that has not \
            succeeded and is not running; 125 if zklock itself failed, or if the job's record has another \
            time zone; 126 if the command cannot be run; 127 if it is not found; 64 for a usage error.

            Examples:
              zklock run /locks/backup -- ./backup.sh /srv
              zklock run --try --conflict-exit-code 0 /locks/nightly -- ./report.sh
              zklock run --timeout 5m --label "deploy $USER" /locks/deploy -- make deploy
              zklock run --once-per day --time-zone Europe/Berlin --max-hold 2h /jobs/report -- ./report.sh
              zklock run --also /locks/cache /locks/database -- ./migrate.sh
              zklock run --key user:42 /orders -- ./refund.sh
              zklock run --shared /locks/data -- ./read.sh
              zklock run --permits 3 /locks/encoders -- ./encode.sh
            """)

    @OptionGroup var connection: ConnectionOptions

    @Option(
        help: .init(
            "Exit with 124 if the lock is not acquired within this time, including the time to connect.",
            valueName: "duration"),
        transform: Duration.init(argument:))
    var timeout: Duration?

    @Flag(
        name: .customLong("try"),
        help: "Exit without waiting if the lock is unavailable. Allows up to 2s to connect to a server.")
    var onlyIfAvailable = false

    @Option(
        help: .init(
            "The exit status if the lock is not acquired in time. 0 also suppresses the message, and does not apply if a period is missed.",
            valueName: "number"))
    var conflictExitCode: Int32 = ExitStatus.notObtained.rawValue

    @Option(
        help: .init(
            "Hold the lock for at least this long, even if the command exits earlier.",
            valueName: "duration"),
        transform: Duration.init(argument:))
    var holdFor: Duration?

    @Option(
        help: .init(
            "Stop the command as for a lost lock after it has run for this long, and exit with 123.",
            valueName: "duration"),
        transform: Duration.init(argument:))
    var maxHold: Duration?

    @Option(
        help: .init(
            "Skip the command if it has succeeded in this period: day, week, month, a duration or a cron expression.",
            valueName: "period"),
        completion: .list(["day", "week", "month"]), transform: RunInterval.init(argument:))
    var oncePer: RunInterval?

    @Option(
        help: .init("The time zone for the periods of --once-per (default: this machine's).", valueName: "name"),
        transform: SystemTimeZone.validated)
    var timeZone: String?

    @Option(
        help: .init(
            "With --once-per, run the period of this time or date, from `zklock job show`, instead of the current one.",
            valueName: "time"),
        transform: PeriodArgument.init(argument:))
    var period: PeriodArgument?

    @Option(
        help: .init(
            "The exit status if --once-per skips the command (default: 0 if the period has succeeded, otherwise 122).",
            valueName: "number"))
    var skipExitCode: Int32?

    @Option(
        help: .init(
            "Also hold this lock. Can be repeated. The locks are acquired together, so their order does not matter.",
            valueName: "path"),
        transform: ConnectionOptions.path)
    var also: [NodePath] = []

    @Flag(help: "Share the lock with other contenders that use --shared. Without this flag, the lock is exclusive.")
    var shared = false

    @Option(
        help: .init(
            "Hold one permit of a semaphore with this many permits. All contenders must use the same number.",
            valueName: "number"))
    var permits: Int?

    @Option(
        help: .init(
            "With --permits, the previous permit count that other clients still use. See zklock change.",
            valueName: "number"))
    var replacing: Int?

    @OptionGroup var key: KeyOption
    @OptionGroup var options: CommandOptions

    /// The limits for `--also`, which keep the list of znodes within one message to the guardian.
    private static let maximumOtherLocks = (count: 100, bytes: 8000)

    mutating func validate() throws {
        guard !(onlyIfAvailable && timeout != nil) else {
            throw ValidationError("--try does not wait, so it cannot be combined with --timeout")
        }
        guard (0...255).contains(conflictExitCode) else {
            throw ValidationError("--conflict-exit-code must be from 0 to 255, but is \(conflictExitCode)")
        }
        guard !(shared && permits != nil) else { throw ValidationError("use either --shared or --permits, not both") }
        // Both would store data that prevents the deletion of the key's path.
        if !key.key.isEmpty, permits != nil || oncePer != nil {
            throw ValidationError("--key cannot be combined with \(permits == nil ? "--once-per" : "--permits")")
        }
        if let permits {
            guard (1...99_999_999).contains(permits) else {
                throw ValidationError("--permits must be from 1 to 99999999, but is \(permits)")
            }
            guard options.recognize == .curator else {
                throw ValidationError(
                    "other libraries have no compatible semaphore: remove --recognize to use --permits")
            }
        }
        if let replacing {
            guard permits != nil else {
                throw ValidationError(
                    "--replacing specifies the previous permit count: pass the new count with --permits")
            }
            guard (1...99_999_999).contains(replacing) else {
                throw ValidationError("--replacing must be from 1 to 99999999, but is \(replacing)")
            }
        }
        try validateTimes()
        try validatePeriod()
        try validateOtherLocks()
        try options.validate(with: connection)
        options.path = try key.resolve(options.path)
    }

    private func validateTimes() throws {
        guard holdFor == nil || options.releaseAfterCrash == nil else {
            throw ValidationError("--release-after-crash could shorten --hold-for: use only one of them")
        }
        if let maxHold {
            guard maxHold > .zero else { throw ValidationError("--max-hold must be greater than 0") }
            if let holdFor, holdFor > maxHold {
                throw ValidationError(
                    "--hold-for must be at most --max-hold (\(maxHold.brief)), but is \(holdFor.brief)")
            }
        }
    }

    private func validatePeriod() throws {
        if let skipExitCode, !(0...255).contains(skipExitCode) {
            throw ValidationError("--skip-exit-code must be from 0 to 255, but is \(skipExitCode)")
        }
        guard period == nil || oncePer != nil else { throw ValidationError("--period needs --once-per") }
        guard let oncePer else {
            guard timeZone != nil || skipExitCode != nil else { return }
            throw ValidationError("\(timeZone == nil ? "--skip-exit-code" : "--time-zone") needs --once-per")
        }
        if case .fixed(let length) = oncePer {
            guard length > .zero, length.components.attoseconds == 0 else {
                throw ValidationError(
                    "--once-per must be a whole number of seconds and at least 1s, but is \(length.brief)")
            }
            guard timeZone == nil else {
                throw ValidationError(
                    "a duration is counted in UTC: with --time-zone, use --once-per day, week, month or a cron expression"
                )
            }
        }
        guard !shared, permits == nil else {
            throw ValidationError("--once-per needs an exclusive lock: remove \(shared ? "--shared" : "--permits")")
        }
        guard holdFor == nil else {
            throw ValidationError("--once-per already prevents a second run in the same period: remove --hold-for")
        }
        let schedule = try schedule()
        try schedule?.validateZone()
        if let time = try period?.time(in: schedule), !(0...Date().milliseconds).contains(time) {
            throw ValidationError("--period must be between 1970 and now, but is \(time.timestamp)")
        }
    }

    private func schedule() throws -> RunSchedule? {
        guard case .cron(let expression) = oncePer, let zone = expression.zone else {
            return oncePer.map { RunSchedule(interval: $0, zone: timeZone) }
        }
        if let timeZone, timeZone != zone {
            throw ValidationError("the cron expression already specifies the time zone \(zone): remove --time-zone")
        }
        return RunSchedule(interval: .cron(expression), zone: zone)
    }

    private func validateOtherLocks() throws {
        guard !also.isEmpty else { return }
        guard !shared, permits == nil else {
            throw ValidationError("--also supports only exclusive locks: remove \(shared ? "--shared" : "--permits")")
        }
        guard !also.contains(.root) else {
            throw ValidationError("--also: / cannot be a lock: specify a path below it")
        }
        let limit = Self.maximumOtherLocks
        let bytes = also.map(\.string.utf8.count).reduce(0, +)
        guard also.count <= limit.count, bytes <= limit.bytes else {
            throw ValidationError(
                "--also accepts at most \(limit.count) paths with \(limit.bytes) bytes in total, "
                    + "but has \(also.count) paths with \(bytes) bytes")
        }
    }

    func run() throws {
        let schedule = try schedule()
        var plan = try options.plan(connection)
        plan.timeout = onlyIfAvailable ? .zero : timeout
        plan.mode = shared ? .shared : permits.map { .permits($0, replacing: replacing) } ?? .exclusive
        // An operator who repeats a cron line by hand with --period must learn that the command has not run.
        let wouldHideConflict = period != nil && conflictExitCode == 0
        if !wouldHideConflict { plan.conflictExitCode = conflictExitCode }
        plan.holdFor = holdFor
        plan.maxHold = maxHold
        plan.firing = schedule?.firing(
            at: try period?.time(in: schedule) ?? Int64(Date().timeIntervalSince1970 * 1000),
            requester: period.map { _ in Environment["SUDO_USER"] ?? ProcessInfo.processInfo.userName })
        // The parsed options contain only the name of the command.
        let invocation = ([ThisProcess.workingDirectory] + RawArguments.command).joined().map(UInt8.init(bitPattern:))
        let command = JobIdentity(program: plan.program, invocation: invocation, isLabelled: options.label != nil)
        plan.firing?.command = command
        plan.firing?.runner.label = options.label
        plan.skipExitCode = skipExitCode
        for path in also where !plan.paths.contains(path) { plan.otherPaths.append(path) }
        try options.execute(plan)
    }
}
