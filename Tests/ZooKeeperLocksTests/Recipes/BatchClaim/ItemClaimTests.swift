import Testing
import ZooKeeper

@testable import ZooKeeperLocks

/// Tests the state machine that claims a single item by feeding it one response at a time.
@Suite struct ItemClaimTests {
    private static let lost = RequestFailure(.connectionLost, outcomeIsUnknown: true)
    private static let notSent = RequestFailure(.connectionLost)

    private static func exists(_ operation: Int) -> ItemClaim.Response {
        .failed(RequestFailure(.nodeExists, failedOperation: operation))
    }

    private static func stat(zxid: Int64 = 7, version: Int32, marks: Int32 = 0) -> Stat {
        Stat(mzxid: zxid, version: version, numChildren: marks)
    }

    private func expect(
        _ verdict: ItemClaim.Step, sends request: ItemClaim.Operation, _ location: SourceLocation = #_sourceLocation
    ) {
        if case .send(request) = verdict { return }
        Issue.record("\(verdict)", sourceLocation: location)
    }

    private func expectTaken(_ verdict: ItemClaim.Step, _ location: SourceLocation = #_sourceLocation) {
        if case .taken = verdict { return }
        Issue.record("\(verdict)", sourceLocation: location)
    }

    private func expect(
        _ verdict: ItemClaim.Step, obtained zxid: Int64, attempt: Int, after previous: Owner? = nil,
        _ location: SourceLocation = #_sourceLocation
    ) {
        if case .obtained(zxid, attempt, previous) = verdict { return }
        Issue.record("\(verdict)", sourceLocation: location)
    }

    @Test func freeItemIsClaimedInOneRequest() {
        var claim = ItemClaim()
        expect(claim.handle(.claimed(Self.stat(version: 1))), obtained: 7, attempt: 1)
    }

    @Test func takenItemIsDetectedInOneRequest() {
        var claim = ItemClaim()
        expectTaken(claim.handle(Self.exists(0)))
    }

    @Test func unclaimedRecordIsReadAndItsAttemptCountIncremented() {
        let owner = Owner(host: "h", pid: 1, entered: 2)
        var claim = ItemClaim()
        expect(claim.handle(Self.exists(1)), sends: .readRecord)
        expect(claim.handle(.record(owner.data, Self.stat(version: 3))), sends: .next(after: 3))
        #expect(claim.attempt == 4)
        expect(claim.handle(.claimed(Self.stat(zxid: 9, version: 4))), obtained: 9, attempt: 4, after: owner)
    }

    @Test func foreignDataIsNotTreatedAsRecord() {
        var claim = ItemClaim()
        expect(claim.handle(Self.exists(1)), sends: .readRecord)
        let verdict = claim.handle(.record(Array("{}".utf8), Self.stat(version: 3)))
        if case .foreign = verdict {} else { Issue.record("\(verdict)") }
    }

    @Test func losingRaceForRecordReportsTakenOrRetries() {
        var claim = ItemClaim()
        expect(claim.handle(Self.exists(1)), sends: .readRecord)
        expectTaken(claim.handle(.record([], Self.stat(version: 3, marks: 1))))
        claim = ItemClaim()
        expect(claim.handle(Self.exists(1)), sends: .readRecord)
        expect(claim.handle(.record([], Self.stat(version: 3))), sends: .next(after: 3))
        expect(claim.handle(.failed(RequestFailure(.badVersion, failedOperation: 1))), sends: .readRecord)
        // The competing worker has released the item in the meantime.
        expect(claim.handle(.failed(RequestFailure(.noNode))), sends: .first)
        #expect(claim.attempt == 1)
        expect(claim.handle(Self.exists(1)), sends: .readRecord)
        expect(claim.handle(.record([], Self.stat(version: 1))), sends: .next(after: 1))
        expect(claim.handle(.failed(RequestFailure(.noNode, failedOperation: 1))), sends: .first)
    }

    @Test func lostResponseIsResolvedByCheckingWithWrite() {
        var claim = ItemClaim()
        expect(claim.handle(.failed(Self.lost)), sends: .check)
        #expect(claim.outcomeIsUnknown)
        // The response to the check is also lost.
        expect(claim.handle(.failed(Self.lost)), sends: .check)
        expect(claim.handle(.done), sends: .readOwnRecord)
        expect(claim.handle(.failed(Self.notSent)), sends: .readOwnRecord)
        expect(claim.handle(.record([], Self.stat(version: 1, marks: 1))), obtained: 7, attempt: 1)
    }

    @Test func claimThatWasNotAppliedIsNotRepeatedWithTheSameReceipt() {
        var claim = ItemClaim()
        expect(claim.handle(.failed(Self.lost)), sends: .check)
        let verdict = claim.handle(.failed(RequestFailure(.noNode, failedOperation: 0)))
        if case .notExecuted = verdict {} else { Issue.record("\(verdict)") }
    }

    @Test func unsentClaimIsRetriedWithoutCheck() {
        var claim = ItemClaim()
        expect(claim.handle(.failed(Self.notSent)), sends: .first)
        #expect(!claim.outcomeIsUnknown)
    }

    @Test func missingParentsAreCreatedAtMostTenTimes() {
        var claim = ItemClaim()
        for _ in 0..<10 {
            expect(claim.handle(.failed(RequestFailure(.noNode, failedOperation: 0))), sends: .createParents)
            expect(claim.handle(.done), sends: .first)
        }
        guard case .failed(let failure) = claim.handle(.failed(RequestFailure(.noNode, failedOperation: 0))) else {
            return #expect(Bool(false), "expected the claim to stop retrying")
        }
        #expect(failure.code == .noNode)
    }

    @Test func fatalErrorsFailClaimAndThrottlingDefersIt() {
        for code in [ZooKeeperError.Code.sessionExpired, .closed, .notAuthorized, .requestTimedOut] {
            var claim = ItemClaim()
            if case .failed(let failure) = claim.handle(.failed(RequestFailure(code, failedOperation: 0))) {
                #expect(failure.code == code)
            } else {
                Issue.record("\(code)")
            }
        }
        var claim = ItemClaim()
        if case .sendLater(.first) = claim.handle(.failed(RequestFailure(.throttled))) {} else { Issue.record() }
    }
}
