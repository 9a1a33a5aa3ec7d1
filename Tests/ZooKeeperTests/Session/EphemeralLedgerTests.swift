import Testing

@testable import ZooKeeper

@Suite struct EphemeralLedgerTests {
    /// With the chroot and the length field, this path takes 20 bytes.
    private let path = NodePath(unchecked: "/member")
    private var create: [Transaction.Operation] { [.create(path, data: [], mode: .ephemeral, acl: [])] }
    private var delete: [Transaction.Operation] { [.delete(path, version: nil)] }
    private let unknown = RequestResult.failure(RequestFailure(.connectionLost, outcomeIsUnknown: true))

    @Test func createCountsWhileInFlightAndUnlessItIsKnownToHaveFailed() {
        var ledger = EphemeralLedger(prefixLength: 9)
        let rejected = ledger.begin(create)
        #expect(ledger.bytes == 20)
        ledger.complete(rejected, .failure(RequestFailure(.noNode)))
        #expect(ledger.bytes == 0)
        ledger.complete(ledger.begin(create), unknown)
        ledger.complete(ledger.begin(delete), unknown)
        #expect(ledger.bytes == 20)
        #expect(ledger.growth(after: create) == 0 && ledger.growth(after: delete) == -20)
        ledger.complete(ledger.begin(delete), .success(.done))
        #expect(ledger.bytes == 0)
    }

    @Test func lateResultDoesNotRemoveAZnodeThatWasCreatedAgain() {
        var ledger = EphemeralLedger(prefixLength: 9)
        ledger.record(path)
        let (deletion, snapshot) = (ledger.begin(delete), ledger.snapshot)
        ledger.complete(ledger.begin(create), .success(.done))
        ledger.complete(deletion, .success(.done))
        ledger.recordMissing(path, since: snapshot)
        #expect(ledger.bytes == 20)
    }

    @Test func znodeThatOneTransactionCreatesAndDeletesDoesNotCount() {
        var ledger = EphemeralLedger(prefixLength: 9)
        #expect(ledger.growth(after: create + delete) == 0)
        ledger.complete(ledger.begin(create + delete), .success(.done))
        #expect(ledger.bytes == 0)
    }

    @Test func auditReplacesOnlyTheUnnamedZnodesOfItsSnapshot() {
        var ledger = EphemeralLedger(prefixLength: 9)
        let sequential: [Transaction.Operation] = [.create(path, data: [], mode: .ephemeralSequential, acl: [])]
        for _ in 0..<3 { ledger.complete(ledger.begin(sequential), unknown) }
        let snapshot = ledger.snapshot
        ledger.complete(ledger.begin(sequential), unknown)
        #expect(ledger.bytes == 120)
        ledger.recordNames([NodePath(unchecked: "/member0000000001")], forPrefix: path, in: snapshot)
        #expect(ledger.bytes == 60)
    }
}
