import ArgumentParser
import ExampleSupport
import Synchronization

/// Runs simulated buyers against a sale and counts what was sold.
struct LoadCommand: AsyncParsableCommand, Sendable {
    static let configuration = CommandConfiguration(
        commandName: "load", abstract: "Simulate buyers, kill one instance, suspend another, and count the sales.",
        discussion: "Exit status: 0 if nothing was oversold and every buyer got a response; otherwise 1.")

    @OptionGroup var options: SaleOptions

    @Option(help: "The number of concurrent buyers.")
    var buyers = 2000

    @Flag(
        inversion: .prefixedNo,
        help: "Kill one instance in the middle of the sale, and suspend another for two session timeouts.")
    var faults = true

    func validate() throws {
        guard (1...100_000).contains(buyers) else {
            throw ValidationError("--buyers \(buyers): must be between 1 and 100000")
        }
        guard !faults || options.instances >= 3 else {
            throw ValidationError("--instances \(options.instances): faults need at least 3; or pass --no-faults")
        }
    }

    func run() async throws {
        let options = options
        let buyers = buyers
        let faults = faults
        let report = Report(isJSON: options.json)
        let verdict = try await untilInterrupted {
            try await options.open { sale, processes, shops in
                report.emit(Begun(buyers: buyers, pieces: sale.pieces, pages: shops, usesLock: sale.usesLock))
                let start = ContinuousClock.now
                let injector = FaultInjector(processes: processes, sale: sale, report: report, isOn: faults)
                let done = Atomic(0)
                let rejected = Atomic(0)
                let outcomes = try await LoadGenerator(
                    buyers: buyers, timeout: sale.lockTimeout + .seconds(10), shops: shops,
                    onRejection: { rejected.add(1, ordering: .relaxed) }
                ).buy { outcome in
                    if outcome == .bought { injector.recordSale() }
                    let count = done.add(1, ordering: .relaxed).newValue
                    if count % 10 == 0 { report.showProgress("\(count) of \(buyers) buyers finished") }
                }
                let seconds = (ContinuousClock.now - start) / .seconds(1)
                await injector.waitUntilResumed()
                let store = Store(database: try sale.environment.openDatabase())
                return Verdict(
                    try await store.totals(), pieces: sale.pieces, outcomes,
                    rejected: rejected.load(ordering: .relaxed), seconds: seconds)
            }
        }
        report.emit(verdict)
        if !verdict.passed { throw ExitCode(1) }
    }

    private struct Begun: Report.Event {
        var event = "begun"
        var buyers: Int
        var pieces: Int
        var pages: [String]
        var usesLock: Bool
        var description: String {
            "\(buyers) buyers for \(pieces) items, \(usesLock ? "under a lock" : "without a lock"); watch at \(pages[0])"
        }
    }
}

/// The result of a sale.
struct Verdict: Report.Event {
    var event = "verdict"
    var sold: Int
    var oversold: Int
    var soldOut: Int
    var changedTheirMinds: Int
    var unanswered: Int
    var refused: Int
    var tooManyRequests: Int
    var seconds: Double

    init(_ figures: Store.Totals, pieces: Int, _ outcomes: [LoadGenerator.Outcome: Int], rejected: Int, seconds: Double)
    {
        sold = figures.paid
        oversold = max(0, figures.paid + figures.reserved + figures.expired - pieces)
        soldOut = outcomes[.soldOut] ?? 0
        changedTheirMinds = outcomes[.changedItsMind] ?? 0
        unanswered = outcomes[.unanswered] ?? 0
        refused = figures.refused
        tooManyRequests = rejected
        self.seconds = (seconds * 10).rounded() / 10
    }

    var passed: Bool { oversold == 0 && unanswered == 0 }

    var description: String {
        """
        \(sold) sold, \(oversold) oversold, in \(seconds) s
        \(soldOut) found it sold out, \(changedTheirMinds) did not pay, \(unanswered) got no response
        \(tooManyRequests) requests were rejected with 429 and retried
        \(refused) writes were rejected because of a stale fencing token
        """
    }
}
