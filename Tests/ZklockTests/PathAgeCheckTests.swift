import Testing
import ZooKeeper

@testable import zklock

@Suite struct PathAgeCheckTests {
    @Test(arguments: [(3, nil), ((1 << 30) - 1, nil), (1 << 30, "50%"), (.max, "100%")] as [(Int32, String?)])
    func pathIsReportedFromHalfOfItsNumbers(created: Int32, share: String?) {
        let finding = PathAgeCheck.finding(for: .root, Stat(cversion: created &* 2 &- 3, numChildren: 3))
        #expect(
            finding?.text.split(separator: "\n").first == share.map { "hmm  / has used \($0) of its sequence numbers" })
    }
}
