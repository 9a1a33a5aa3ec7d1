import ArgumentParser
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

struct JobCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "job",
        abstract: "Show, run, stop, pause, resume or remove a scheduled job.",
        discussion: """
            These subcommands operate the scheduled jobs of applications, and those of `zklock run --once-per`. To \
            find the jobs under a path, use `zklock ls --jobs`.

            Examples:
              zklock job show /jobs/nightly
              zklock job run --wait /jobs/nightly
              zklock job stop --reason "wrong input" /jobs/nightly
              zklock job pause --reason "database migration" /jobs/nightly
              zklock job resume /jobs/nightly
            """,
        subcommands: [
            JobShowCommand.self, JobRunCommand.self, JobWithdrawCommand.self, JobStopCommand.self, JobPauseCommand.self,
            JobResumeCommand.self, JobRemoveCommand.self,
        ])
}

/// The job that a subcommand of `zklock job` operates on.
struct JobOptions: ParsableArguments {
    @OptionGroup var connection: ConnectionOptions

    @Argument(help: "The job's path.", transform: ConnectionOptions.path)
    var path: NodePath

    /// Connects, and calls `body` with the job and its current status.
    ///
    /// - Throws: `ZooKeeperError` if there is no job at the path.
    func withJob<R: Sendable>(_ operation: String, _ body: (JobControl, JobStatus) async throws -> R) async throws -> R
    {
        try await ZooKeeperClient.with(try connection.configuration()) { client in
            let job = try client.jobControl(path)
            guard let status = try await job.status() else { throw job.missingJob(operation) }
            return try await body(job, status)
        }
    }

    func report(_ text: String) { Zklock.printMessage("\(path): \(text)") }
}

/// The operator to record with a change.
struct UserOption: ParsableArguments {
    @Option(help: .init("The name to record (default: $SUDO_USER, or the current user).", valueName: "name"))
    var by: String?

    var name: String? { by ?? Environment["SUDO_USER"] }
}

struct JobShowCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "show", abstract: "Show a job's schedule, next run, pause and last ten attempts.")

    @OptionGroup var job: JobOptions

    @Flag(help: "Print one JSON object.")
    var json = false

    func run() async throws {
        let status = try await job.withJob("show") { _, status in status }
        Zklock.writeOutput(json ? JobText.line(status, at: job.path).text + "\n" : JobText.page(status, at: job.path))
        if !json { HiddenPeriods.messages(status).forEach(job.report) }
    }
}

struct JobPauseCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "pause",
        abstract: "Stop a job from running on its schedule until it is resumed.",
        discussion: """
            The pause is stored on the servers, so it survives restarts. A run that is in progress continues, and \
            `zklock job run` still works.
            """)

    @OptionGroup var job: JobOptions

    @Option(help: .init("Why the job is paused.", valueName: "text"))
    var reason = ""

    @OptionGroup var user: UserOption

    func run() async throws {
        let status = try await job.withJob("pause") { control, _ in
            try await control.pause(reason: reason, by: user.name)
            return try await control.status()
        }
        guard let status, status.pause != nil else {
            return job.report(
                "warning: the job is not paused, because another client has resumed or removed it in the meantime; "
                    + "check it with zklock job show, and pause it again if necessary")
        }
        let isRunning = status.runs.first?.outcome == .running
        job.report("paused" + (isRunning ? "; the run in progress continues, unless you use zklock job stop" : ""))
    }
}

struct JobResumeCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "resume", abstract: "End the pause of a job.")

    @OptionGroup var job: JobOptions

    func run() async throws {
        let pause = try await job.withJob("resume") { control, status in
            try await control.resume()
            return status.pause
        }
        job.report(pause.map { "resumed; it was \(JobText.describe($0))" } ?? "the job was not paused")
    }
}

struct JobWithdrawCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "withdraw", abstract: "Withdraw a request for a run that has not started yet.")

    @OptionGroup var job: JobOptions

    func run() async throws {
        let request = try await job.withJob("run") { control, status in
            try await control.withdrawRequest()
            return status.request
        }
        job.report(request.map { "withdrew the request of \($0.owner)" } ?? "no request is pending")
    }
}

struct JobRemoveCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "remove",
        abstract: "Delete a job's record, history, pause and pending request.",
        discussion: """
            Stop the job's instances and remove its cron lines first. Otherwise they run it again, even if it was \
            paused. The command fails while a run is in progress.
            """)

    @OptionGroup var job: JobOptions

    func run() async throws {
        try await job.withJob("remove") { control, _ in try await control.remove() }
        job.report("removed; any instance or cron line that still has this job will create it again")
    }
}
