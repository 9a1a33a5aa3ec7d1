import ArgumentParser
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

struct JobStopCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "stop",
        abstract: "Stop the run in progress, and do not retry its period.",
        discussion: """
            An application cancels the job's body. `zklock run --once-per` stops its command as for a lost lock, and \
            exits with 123. Later periods and a pending request still run, unless you first pause the job and \
            withdraw the request.

            Exit status: 0 if the run has ended or none was in progress; 124 if it has not ended in time; 125 if it \
            cannot be stopped; 64 for a usage error.
            """)

    @OptionGroup var job: JobOptions

    @Option(help: .init("Why the run is stopped.", valueName: "text"))
    var reason = ""

    @Option(
        help: .init("How long to wait for the run to end (default: 30s).", valueName: "duration"),
        transform: Duration.init(argument:))
    var timeout: Duration?

    @OptionGroup var user: UserOption

    func run() async throws {
        let timeout = timeout ?? .seconds(30)
        let run = try await job.withJob("stop") { control, _ in
            try await control.stop(reason: reason, by: user.name, timeout: timeout)
        }
        guard let run else { return job.report("no run is in progress; to prevent retries, use zklock job pause") }
        guard run.outcome == .running else { return job.report(JobText.outcome(run)) }
        job.report(
            "the stop is stored, but \(JobText.name(run)) has not ended within \(timeout.brief); "
                + "wait for it, or end the process \(run.owner)")
        throw ExitCode(ExitStatus.notObtained.rawValue)
    }
}
