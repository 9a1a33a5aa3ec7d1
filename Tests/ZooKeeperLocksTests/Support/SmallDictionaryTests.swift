import Testing

@testable import ZooKeeperLocks

@Suite struct SmallDictionaryTests {
    @Test func everySequenceOfFiveChangesMatchesADictionary() {
        for sequence in 0..<7776 {
            var (small, plain, rest) = (SmallDictionary<Int, Int>(), [Int: Int](), sequence)
            for step in 0..<5 {
                let (key, value) = (rest % 3, rest % 6 < 3 ? step : nil)
                (small[key], plain[key], rest) = (value, value, rest / 6)
            }
            let isEqual =
                (0..<3).allSatisfy { small[$0] == plain[$0] } && small.count == plain.count
                && small.isEmpty == plain.isEmpty && small.entries.map(\.key).sorted() == plain.keys.sorted()
            guard isEqual else {
                Issue.record("sequence \(sequence) produced \(small.entries) instead of \(plain)")
                return
            }
        }
    }
}
