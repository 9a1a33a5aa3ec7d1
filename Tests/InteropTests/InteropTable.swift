import TestSupport

/// Collects the results and prints them as the tables that `Tests/Programs/Interop/README.md` explains.
enum InteropTable {
    struct Row: Sendable {
        var pairing: Pairing
        var cells: [String]
    }

    private static let rows = Recorder<Row>()

    static func add(_ pairing: Pairing, _ result: PairingRun.Result) {
        let cells: [String]
        if pairing.expectation == .works {
            let history = result.history
            let grants = pairing.workers.indices.map { "\(history.count(of: $0))" }.joined(separator: " + ")
            cells = [
                result.isCorrect ? "yes" : "no", grants, "\(history.updates - result.counter) of \(history.updates)",
                history.outOfOrder == 0 ? "yes" : "\(history.outOfOrder) not",
                "\(history.handovers)", pairing.readers > 1 ? "\(history.readerOverlaps)" : "–",
            ]
        } else {
            cells = [result.outcome == .waited ? "yes" : "no", pairing.expectation.reason, result.outcome?.text ?? ""]
        }
        rows.append(Row(pairing: pairing, cells: cells))
    }

    /// Prints the table if all pairings have run.
    static func finish() {
        let rows = rows.all.sorted { $0.pairing.number < $1.pairing.number }
        guard rows.count == Pairing.all.count else { return }
        print(markdown(rows))
    }

    private static func markdown(_ rows: [Row]) -> String {
        func table(_ header: [String], _ rows: [Row]) -> String {
            let lines = [header, header.map { _ in "---" }] + rows.map { [$0.pairing.title] + $0.cells }
            return lines.map { "| " + $0.joined(separator: " | ") + " |\n" }.joined()
        }
        return table(
            [
                "on one path", "works", "grants per program", "updates lost", "in queue order",
                "handovers between programs", "overlapping readers",
            ], rows.filter { $0.pairing.expectation == .works }) + "\n"
            + table(
                ["on one path", "works", "why not", "what happened"],
                rows.filter { $0.pairing.expectation != .works })
    }
}

extension Pairing.Expectation {
    fileprivate var reason: String {
        switch self {
        case .works: ""
        case .overlaps(let reason), .fails(let reason): reason
        }
    }
}

extension PairingRun.Outcome {
    fileprivate var text: String {
        switch self {
        case .granted: "the second acquired the lock while the first held it"
        case .failed(let error): "the second failed: `\(error)`"
        case .waited: "the second waited"
        }
    }
}
