import Testing
import ZooKeeper

@testable import ZooKeeperLocks

@Suite struct RunOnceRecordTests {
    private static let owner = Owner(host: "h", pid: 1, label: "a\nb", entered: 2)

    @Test(
        arguments: [
            RunOnceRecord.Kind.value([]), .value([10, 0, 255, 10]), .failure("line\nline"), .failure(""), .invalidated,
            .finished, .started, .superseded([1, 10], basis: 7),
        ], [0, 300])
    func recordRoundTrips(_ kind: RunOnceRecord.Kind, paddedTo length: Int) {
        for fingerprint in [nil, [0, 255, 34] as [UInt8]] {
            var record = RunOnceRecord(kind, run: "r", owner: Self.owner, fingerprint: fingerprint)
            record.timeToLive = fingerprint.map { _ in 5000 }
            let data = RunOnceRecord.data(
                kind, run: "r", owner: Self.owner.data, fingerprint: fingerprint, timeToLive: record.timeToLive,
                paddedTo: length)
            #expect(length == 0 || data.count == length)
            // An invalidation never has a fingerprint.
            guard kind != .invalidated || fingerprint == nil else { continue }
            #expect(RunOnceRecord(data) == record)
            #expect(RunOnceSnapshot(data: data, Stat()).record?.kind == kind)
            #expect(RunOnceSnapshot(data: data, Stat()).record?.fingerprint == fingerprint)
        }
    }

    @Test(arguments: ["", "\n", "{}\n", "text", #"{"kind":"other","run":"r"}"# + "\n", #"{"run":"r"}"# + "\n"])
    func unrecognizedDataIsNotParsedAsRecord(_ text: String) {
        #expect(RunOnceRecord(Array(text.utf8)) == nil)
    }

    /// A record written by a later version of the library still counts as a result record, so a new computation may
    /// replace it.
    @Test func onlyEmptyDataAndResultRecordsAreReplaceable() {
        let later = #"{"kind":"other","run":"r"}"# + "\n"
        let replaceable = ["", later, #"{"kind":"value","run":"r","more":1}"# + "\nabc"]
        for text in replaceable { #expect(RunOnceRecord.mayReplace(Array(text.utf8)), "\(text)") }
        for text in ["\n", "{}\n", "text", #"{"kind":"value","run":"r"}"#] {
            #expect(!RunOnceRecord.mayReplace(Array(text.utf8)), "\(text)")
        }
    }

    private func view(_ kind: RunOnceRecord.Kind, zxid: Int64) -> RunOnceSnapshot {
        RunOnceSnapshot(
            record: RunOnceRecord(kind, run: "r", owner: Self.owner), timestamp: .init(zxid: zxid, time: 0), version: 1)
    }

    @Test func expiredResultIsValidOnlyForCallersThatWaitedForIt() {
        let noExpiry = RunOnceEvaluator(timeToLive: nil, baseline: 5)
        #expect(noExpiry.decision(for: view(.value([1]), zxid: 5), isExpired: true) == .value([1]))
        let shortLived = RunOnceEvaluator(timeToLive: .milliseconds(100), baseline: 5)
        let old = view(.value([1]), zxid: 5)
        #expect(shortLived.dependsOnTime(old))
        #expect(shortLived.decision(for: old, isExpired: false) == .value([1]))
        #expect(shortLived.decision(for: old, isExpired: true) == .compute)
        // This result was published while the caller was waiting.
        let new = view(.value([2]), zxid: 6)
        #expect(!shortLived.dependsOnTime(new))
        #expect(shortLived.decision(for: new, isExpired: true) == .value([2]))
    }

    @Test func failureIsSharedOnlyWithCallersThatWaitedForIt() {
        let judgement = RunOnceEvaluator(timeToLive: nil, baseline: 5)
        #expect(judgement.decision(for: view(.failure("f"), zxid: 5), isExpired: true) == .compute)
        #expect(judgement.decision(for: view(.failure("f"), zxid: 6), isExpired: true) == .failure("f", by: Self.owner))
        #expect(judgement.decision(for: view(.invalidated, zxid: 6), isExpired: true) == .compute)
        #expect(judgement.decision(for: .missing, isExpired: true) == .compute)
    }
}
