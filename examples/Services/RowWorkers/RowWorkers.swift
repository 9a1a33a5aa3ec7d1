import ArgumentParser
import ExampleSupport

@main
struct RowWorkers: AsyncParsableCommand, Sendable {
    static let configuration = CommandConfiguration(
        commandName: "row-workers",
        abstract: "Workers divide the rows of a table among themselves, and each row is processed exactly once.",
        discussion: """
            One worker is killed and one is suspended for longer than its session timeout. The others take over their rows.

            Exit status: 0 if every row except --bad-row was processed exactly once; otherwise 1.
            """,
        subcommands: [WorkerCommand.self]
    )

    @OptionGroup var environment: EnvironmentOptions

    @Option(help: "The number of rows to process.")
    var rows = 2000

    @Option(help: "The number of worker processes. Each is slower than the previous one.")
    var workers = 4

    @Option(help: "A row that always fails, to show how the workers abandon it.")
    var badRow: Int?

    @Flag(help: "Let the workers take any unfinished row, to show why claims are needed.")
    var withoutClaims = false

    @Flag(help: "Print one JSON object per line.")
    var json = false

    func validate() throws {
        guard (1...1_000_000).contains(rows) else {
            throw ValidationError("--rows \(rows): must be between 1 and 1000000")
        }
        if let badRow, !(1...rows).contains(badRow) {
            throw ValidationError("--bad-row \(badRow): must be between 1 and \(rows)")
        }
        guard (3...32).contains(workers) else {
            throw ValidationError("--workers \(workers): must be between 3 and 32")
        }
    }

    func run() async throws {
        let options = environment
        let rows = rows
        let workers = workers
        let usesClaims = !withoutClaims
        let report = Report(isJSON: json)
        let verdict = try await untilInterrupted {
            try await options.with { environment in
                let table = Table(database: try environment.openDatabase())
                try await table.prepare(rows: rows)
                let assignments = (1...workers).map {
                    WorkerAssignment(environment: environment, number: $0, usesClaims: usesClaims, badRow: badRow)
                }
                return try await ProcessPool.with(WorkerCommand.name, assignments) {
                    (processes, _: AsyncStream<ProcessPool.Output<Int>>) in
                    try await watch(table, processes, environment, report)
                }
            }
        }
        report.emit(verdict)
        if !verdict.passed(badRow: badRow) { throw ExitCode(1) }
    }

    /// Monitors progress until every row is done. Along the way, it kills the second worker and temporarily suspends
    /// the third.
    private func watch(_ table: Table, _ processes: ProcessPool, _ environment: ExampleEnvironment, _ report: Report)
        async throws
        -> Verdict
    {
        let start = ContinuousClock.now
        var resumesAt: ContinuousClock.Instant?
        var isKilled = false
        var isStopped = false
        while true {
            let done = try await table.doneCount()
            report.showProgress("\(done) of \(rows) rows are done")
            if !isKilled, done >= rows / 4 {
                isKilled = true
                processes.kill(1)
                report.emit(FaultEvent(worker: 2, what: "killed", done: done))
            }
            if !isStopped, done >= rows / 2 {
                isStopped = true
                processes.suspend(2)
                report.emit(FaultEvent(worker: 3, what: "stopped", done: done))
                resumesAt = .now + environment.sessionTimeout * 2
            }
            if let deadline = resumesAt, deadline <= .now {
                resumesAt = nil
                processes.resume(2)
                report.emit(FaultEvent(worker: 3, what: "woken", done: done))
            }
            if done == rows, resumesAt == nil { break }
            try await Task.sleep(for: .milliseconds(50))
        }
        // Give the resumed worker time to attempt its pending writes.
        try await Task.sleep(for: .seconds(1))
        return try await table.verdict(rows: rows, seconds: (ContinuousClock.now - start) / .seconds(1))
    }

    private struct FaultEvent: Report.Event {
        var event = "mishap"
        var worker: Int
        var what: String
        var done: Int
        var description: String { "worker \(worker) was \(what) when \(done) rows were done" }
    }
}
