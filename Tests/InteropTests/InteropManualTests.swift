import FoundationEssentials
import Testing

/// Checks that the manual's page on interoperability gives the verdicts that the tests expect.
@Suite struct InteropManualTests {
    private static let page = Repository.root + "/Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Interoperability.md"

    /// Returns the page's lines, without backticks, before or from its heading for unsafe pairings.
    private static func lines(compatible: Bool) throws -> [String] {
        let text = String(decoding: try Data(contentsOf: URL(filePath: page)), as: UTF8.self)
        let plain: String = text.filter { $0 != "`" }
        let all: [String] = plain.split(separator: "\n").map { String($0) }
        let heading = try #require(all.firstIndex(of: "## Unsafe pairings"))
        return compatible ? Array(all[..<heading]) : Array(all[heading...])
    }

    @Test(arguments: Pairing.all)
    func manualGivesTheVerdictOfEveryPairing(_ pairing: Pairing) throws {
        let text: String = try Self.lines(compatible: pairing.expectation == .works).joined(separator: " ")
        let passage = try #require(pairing.passage)
        let isDocumented = text.contains(passage)
        #expect(isDocumented, "the manual lacks this passage, or has it under the opposite verdict: \(passage)")
    }

    @Test(arguments: [true, false])
    func everyRowOfTheManualIsTested(compatible: Bool) throws {
        let pairings = Pairing.all.filter { ($0.expectation == .works) == compatible }
        let passages: [String] = pairings.compactMap { $0.passage }
        let table: [String] = try Self.lines(compatible: compatible).filter { $0.hasPrefix("|") }
        // Skip the table's header, and the row of a recipe that is compatible with no other library.
        let rows: [String] = table.dropFirst(2).filter { !$0.hasSuffix("| None | None | None |") }
        #expect(!rows.isEmpty)
        for row in rows {
            let isTested = passages.contains { row.hasPrefix($0) }
            #expect(isTested, "no pairing tests this row: \(row)")
        }
    }
}
