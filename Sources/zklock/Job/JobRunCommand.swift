import ArgumentParser
import FoundationEssentials
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

struct JobRunCommand: CleansUp {
    static let configuration = CommandConfiguration(
        commandName: "run",
        abstract: "Ask one of an application's instances to run a job now.",
        discussion: """
            The run starts as soon as no other run is in progress, even if the job is paused or its period is \
            complete. If it succeeds, the period is complete. If it fails, it is not retried. Requests that are made \
            before the run starts share it.

            Without --wait, the command exits when the run has started. If another run is in progress, it stores the \
            request and exits immediately.

            A job of `zklock run --once-per` has no instance that could receive the request. Run its command line \
            instead, with --period.

            Exit status: 0 if the run has started, or with --wait has succeeded; 1 if it failed; 124 if no instance \
            started it in time; 125 if the request cannot be made; 64 for a usage error.

            Examples:
              zklock job run --wait /jobs/nightly
              zklock job run --wait --period 2027-01-31T02:00:00Z /jobs/hourly
            """)

    @OptionGroup var job: JobOptions

    @Flag(help: "Wait until the run has ended, and report its outcome.")
    var wait = false

    @Option(
        help: .init(
            "Withdraw the request if no instance starts it within this time, not counting other runs (default: 30s).",
            valueName: "duration"),
        transform: Duration.init(argument:))
    var timeout: Duration?

    @Option(
        help: .init(
            "The scheduled time or the date of the period to run, from `zklock job show` (default: the current period).",
            valueName: "time"),
        transform: PeriodArgument.init(argument:))
    var period: PeriodArgument?

    @OptionGroup var user: UserOption

    func validate() throws {
        guard timeout != .zero else { throw ValidationError("--timeout must be greater than 0") }
    }

    func run() async throws {
        var schedule: RunSchedule?
        if case .date = period {
            schedule = try await job.withJob("run") { $1.schedule }.flatMap(RunSchedule.init(summary:))
        }
        let time = try period.map { Date(milliseconds: try $0.time(in: schedule)) }
        let status = try await job.withJob("run") { try await request(time, $0, $1) }
        if status != 0 { throw ExitCode(status) }
    }

    /// Requests a run, and returns zklock's exit status.
    private func request(_ period: Date?, _ control: JobControl, _ status: JobStatus) async throws -> Int32 {
        guard !status.isExternal else {
            throw ZklockError(
                "\(job.path): only zklock run --once-per runs this job, so no instance could receive a request: "
                    + "run that command line instead, with --period to name the period")
        }
        if let current = status.runs.first, current.outcome == .running {
            let text = "the requested run starts after the one that is in progress on \(current.owner)"
            // If no instance has published a schedule, a stored request could start a run at any later time.
            if !wait, status.schedule != nil {
                try await control.requestRun(for: period, by: user.name)
                job.report("\(text); to cancel it, use zklock job withdraw")
                return 0
            }
            job.report(text)
        }
        let timeout = timeout ?? .seconds(30)
        var isAnnounced = false
        let run = try await control.run(for: period, by: user.name, startTimeout: timeout) { run in
            guard run.outcome == .running else { return true }
            if !isAnnounced { job.report("\(JobText.name(run)) has started on \(run.owner)") }
            isAnnounced = true
            return !wait
        }
        guard let run else {
            let fate = try await control.status()?.request == nil ? "was withdrawn" : "stays pending for another caller"
            job.report(
                "no instance started the run within \(timeout.brief), and the request \(fate); check that an instance "
                    + "of the application is running, and that the job's lock is free")
            return ExitStatus.notObtained.rawValue
        }
        if run.outcome != .running { job.report(JobText.outcome(run)) }
        return [.running, .succeeded].contains(run.outcome) ? 0 : 1
    }
}
