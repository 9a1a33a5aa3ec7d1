import ArgumentParser
import Foundation
import ExampleSupport

/// Schedules the report on all instances at the same time, and kills the instance that computes it.
struct ReportCommand: AsyncParsableCommand, Sendable {
    static let configuration = CommandConfiguration(
        commandName: "report",
        abstract: "All instances request the report at the same time, and the one that computes it is killed.",
        discussion: "Exit status: 0 if the report was completed exactly once; otherwise 1."
    )

    @OptionGroup var environment: EnvironmentOptions

    @Option(help: "The number of instances.")
    var instances = 4

    @Flag(help: "Let every instance compute the report, to show why the lock is needed.")
    var withoutLock = false

    @Flag(help: "Print one JSON object per line.")
    var json = false

    func validate() throws {
        guard (2...32).contains(instances) else {
            throw ValidationError("--instances \(instances): must be between 2 and 32")
        }
    }

    func run() async throws {
        let options = environment
        let instances = instances
        let usesLock = !withoutLock
        let report = ExampleSupport.Report(isJSON: json)
        let computed = try await untilInterrupted {
            try await options.with { environment in
                let database = try environment.openDatabase()
                try await Bookings.prepare(database)
                // Allow two seconds for all instances to start.
                let due = Date().timeIntervalSince1970 + 2
                let assignments = (1...instances).map {
                    InstanceAssignment(environment: environment, number: $0, usesLock: usesLock, job: .report(due: due))
                }
                try await ProcessPool.with("instance", assignments) { processes, messages in
                    await follow(messages, processes, report)
                }
                return try await Bookings(database: database).count(onlyFinished: true)
            }
        }
        report.emit(Verdict(computed: computed))
        if computed != 1 { throw ExitCode(1) }
    }

    /// Kills the first instance that starts computing, and returns when all surviving instances have the report.
    private func follow(
        _ messages: AsyncStream<ProcessPool.Output<Message>>, _ processes: ProcessPool, _ report: ExampleSupport.Report
    ) async {
        var killed = Int?.none
        var done = Set<Int>()
        for await output in messages where output.number != killed {
            let index = output.number
            switch output.message {
            case .begins:
                report.emit(Step(instance: index + 1, what: "computes the report"))
                guard killed == nil else { break }
                killed = index
                try? await Task.sleep(for: .seconds(1))
                processes.kill(index)
                report.emit(Step(instance: index + 1, what: "was killed in the middle of it"))
            case .has(let text):
                report.emit(Step(instance: index + 1, what: "has the report: \(text)"))
                done.insert(index)
            case .served: break
            }
            if done.count == processes.count - 1 { return }
        }
    }

    private struct Step: ExampleSupport.Report.Event {
        var event = "step"
        var instance: Int
        var what: String
        var description: String { "instance \(instance) \(what)" }
    }

    private struct Verdict: ExampleSupport.Report.Event {
        var event = "verdict"
        var computed: Int
        var description: String { "the report was completed \(computed == 1 ? "once" : "\(computed) times")" }
    }
}
