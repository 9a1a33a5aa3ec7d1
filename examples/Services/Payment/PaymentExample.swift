import ArgumentParser
import ExampleSupport

@main
struct PaymentExample: AsyncParsableCommand, Sendable {
    static let configuration = CommandConfiguration(
        commandName: "payment",
        abstract: "Processes payments across three services (orders, stock and accounts), each exactly once.",
        discussion: """
            Every instance receives every message, in random order, and one instance is killed partway through.

            Exit status: 0 if the books of the three services agree; otherwise 1.
            """,
        subcommands: [InstanceCommand.self]
    )

    @OptionGroup var environment: EnvironmentOptions

    @Option(help: "The number of payments. There are as many transfers.")
    var payments = 200

    @Option(help: "The number of instances.")
    var instances = 3

    @Flag(help: "Pay without the locks, to show why they are needed.")
    var withoutLocks = false

    @Flag(help: "Print one JSON object per line.")
    var json = false

    func validate() throws {
        guard (1...100_000).contains(payments) else {
            throw ValidationError("--payments \(payments): must be between 1 and 100000")
        }
        guard (2...32).contains(instances) else {
            throw ValidationError("--instances \(instances): must be between 2 and 32")
        }
    }

    func run() async throws {
        let options = environment
        let payments = payments
        let instances = instances
        let usesLocks = !withoutLocks
        let report = Report(isJSON: json)
        let verdict = try await untilInterrupted {
            try await options.with { environment in
                let services = try Services(environment)
                try await services.prepare()
                let assignments = (1...instances).map {
                    InstanceAssignment(environment: environment, number: $0, payments: payments, usesLocks: usesLocks)
                }
                let start = ContinuousClock.now
                let slowest = try await ProcessPool.with("instance", assignments) { processes, messages in
                    await follow(messages, processes, report)
                }
                return try await services.verdict(
                    payments: payments, slowestTransfer: slowest, seconds: (ContinuousClock.now - start) / .seconds(1))
            }
        }
        report.emit(verdict)
        if !verdict.passed { throw ExitCode(1) }
    }

    /// Kills the second instance partway through its messages, waits for the others to finish, and returns the duration
    /// of their slowest transfer in seconds.
    private func follow(
        _ messages: AsyncStream<ProcessPool.Output<Message>>, _ processes: ProcessPool, _ report: Report
    ) async
        -> Double
    {
        var finished = 0
        var slowest = 0.0
        var isKilled = false
        for await output in messages {
            let index = output.number
            switch output.message {
            case .handled(let count):
                report.showProgress("instance \(index + 1) has handled \(count) messages")
                guard index == 1, count >= payments / 2, !isKilled else { break }
                isKilled = true
                processes.kill(1)
                report.emit(Killed(instance: 2, handled: count))
            case .finished(let slowestTransfer) where index != 1:
                finished += 1
                slowest = max(slowest, slowestTransfer)
            case .finished: break
            }
            if finished == processes.count - 1 { break }
        }
        return slowest
    }

    private struct Killed: Report.Event {
        var event = "killed"
        var instance: Int
        var handled: Int
        var description: String { "instance \(instance) was killed after \(handled) messages" }
    }
}
