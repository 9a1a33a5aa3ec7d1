import Testing
import ZooKeeper

@testable import ZooKeeperLocks

@Suite struct RunOnceRecordTests {
    private static let owner = Owner(host: "h", pid: 1, label: "a\nb", entered: 2)

    @Test(arguments: [
        RunOnceRecord.Kind.value([]), .value([10, 0, 255, 10]), .failure("line\nline"), .failure(""), .invalidated,
    ])
    func whatIsWrittenIsReadAgain(_ kind: RunOnceRecord.Kind) {
        let record = RunOnceRecord(kind, run: "r", owner: Self.owner)
        #expect(RunOnceRecord(record.data) == record)
    }

    @Test(arguments: ["", "\n", "{}\n", "text", #"{"kind":"other","run":"r"}"# + "\n"])
    func otherDataIsNoResult(_ text: String) {
        #expect(RunOnceRecord(Array(text.utf8)) == nil)
    }

    /// What a later version writes is a result's all the same, and may be replaced by whoever computes.
    @Test func onlyWhatIsNobodyElsesMayBeReplaced() {
        let later = #"{"kind":"other","run":"r"}"# + "\n"
        let replaceable = ["", later, #"{"kind":"value","run":"r","more":1}"# + "\nabc"]
        for text in replaceable { #expect(RunOnceRecord.mayReplace(Array(text.utf8)), "\(text)") }
        for text in ["\n", "{}\n", "text", #"{"kind":"value","run":"r"}"#] {
            #expect(!RunOnceRecord.mayReplace(Array(text.utf8)), "\(text)")
        }
    }

    private func view(_ kind: RunOnceRecord.Kind, zxid: Int64) -> RunOnceView {
        RunOnceView(
            record: RunOnceRecord(kind, run: "r", owner: Self.owner), moment: .init(zxid: zxid, time: 0), version: 1)
    }

    @Test func aResultCountsForItsTimeAndForWhoWaited() {
        let lasting = RunOnceJudgement(timeToLive: nil, baseline: 5)
        #expect(lasting.verdict(on: view(.value([1]), zxid: 5), isOver: true) == .value([1]))
        let brief = RunOnceJudgement(timeToLive: .milliseconds(100), baseline: 5)
        let old = view(.value([1]), zxid: 5)
        #expect(brief.dependsOnTime(old))
        #expect(brief.verdict(on: old, isOver: false) == .value([1]))
        #expect(brief.verdict(on: old, isOver: true) == .compute)
        // It came while the caller waited.
        let new = view(.value([2]), zxid: 6)
        #expect(!brief.dependsOnTime(new))
        #expect(brief.verdict(on: new, isOver: true) == .value([2]))
    }

    @Test func aFailureIsForThoseWhoWaited() {
        let judgement = RunOnceJudgement(timeToLive: nil, baseline: 5)
        #expect(judgement.verdict(on: view(.failure("f"), zxid: 5), isOver: true) == .compute)
        #expect(judgement.verdict(on: view(.failure("f"), zxid: 6), isOver: true) == .failure("f", by: Self.owner))
        #expect(judgement.verdict(on: view(.invalidated, zxid: 6), isOver: true) == .compute)
        #expect(judgement.verdict(on: .nothing, isOver: true) == .compute)
    }
}
