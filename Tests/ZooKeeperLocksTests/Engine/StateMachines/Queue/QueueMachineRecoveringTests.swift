import Testing
import ZooKeeper

@testable import ZooKeeperLocks

/// Tests recovery after the response to the create request is lost.
@Suite struct QueueMachineRecoveringTests {
    private let abandon = QueueMachine.Action.abandonCreate(prefix: "_c_\(Harness.uuid)-lock-")

    /// Returns a contender that sent its create request, lost the connection and has reconnected.
    private func recovering() -> Harness {
        var harness = Harness()
        harness.enter()
        harness.send(.suspended)
        harness.create(.failure(Harness.unknown))
        #expect(harness.list(.failure(Harness.notSent)) == [.flush(step: 2), .list(step: 2)])
        harness.send(.connected)
        return harness
    }

    private func node(_ czxid: Int64, isOurs: Bool = true) -> Result<(czxid: Int64, isOurs: Bool), RequestFailure> {
        .success((czxid, isOurs))
    }

    @Test func createdNodeIsAdopted() {
        var harness = recovering()
        harness.send(.flushed(step: 2, .success(())))
        #expect(harness.list(.success([Harness.name(5)])) == [.readNode(Harness.name(5), step: 3)])
        let actions = harness.send(.nodeRead(step: 3, node(77)))
        #expect(actions.contains(.grant(QueueMachine.OwnNode(name: Harness.name(5), czxid: 77))))
    }

    @Test func missingNodeIsCreatedAgainWithAnotherUUID() {
        var harness = recovering()
        harness.send(.flushed(step: 2, .success(())))
        #expect(
            harness.list(.success([Harness.other(1)])) == [
                abandon, .create(prefix: "_c_\(Harness.nextUUID)-lock-"), .list(step: 3),
            ])
    }

    @Test func recoveryIsRetriedIfFlushFails() {
        var harness = recovering()
        harness.list(.success([Harness.other(1)]))
        #expect(
            harness.send(.flushed(step: 2, .failure(Harness.unknown))) == [.pause(.backOff(attempt: 1), step: 3)])
        #expect(harness.send(.paused(step: 3)) == [.flush(step: 4), .list(step: 4)])
    }

    @Test func permanentErrorCompletesFlush() {
        var harness = recovering()
        harness.send(.flushed(step: 2, .failure(RequestFailure(.noNode))))
        #expect(
            harness.list(.failure(RequestFailure(.noNode))).contains(.create(prefix: "_c_\(Harness.nextUUID)-lock-")))
    }

    @Test func aNodeOfAnEarlierSessionIsNotAdopted() {
        var harness = recovering()
        harness.send(.flushed(step: 2, .success(())))
        harness.list(.success([Harness.name(5)]))
        harness.send(.nodeRead(step: 3, node(77, isOurs: false)))
        #expect(!harness.isGranted)
        #expect(harness.isEnded)
    }

    @Test func nodeOfAnAbandonedRequestIsNeverAdopted() {
        var harness = recovering()
        harness.send(.flushed(step: 2, .success(())))
        harness.list(.success([]))
        let name = Harness.name(6, uuid: Harness.nextUUID)
        harness.create(.success(.init(name: name, czxid: 1006)))
        #expect(harness.list(.success([Harness.name(5), name])).contains(.watch(Harness.name(5))))
        #expect(!harness.isGranted)
    }

    @Test func cancellationDuringRecoveryDeletesFoundNode() {
        var harness = recovering()
        harness.send(.giveUp(.cancelled))
        harness.send(.flushed(step: 2, .success(())))
        #expect(harness.list(.success([Harness.name(5)])) == [.delete(Harness.name(5))])
        harness.send(.deleted(name: Harness.name(5), .success(())))
        #expect(harness.exitReasons == [.cancelled])
        #expect(harness.isEnded)
    }

    @Test func cancellationDuringRecoveryAbandonsRequestIfNoNodeIsFound() {
        var harness = recovering()
        harness.send(.giveUp(.cancelled))
        harness.send(.flushed(step: 2, .success(())))
        #expect(harness.list(.success([])) == [abandon, .reportExit(.cancelled, nil), .end])
        #expect(harness.isEnded)
    }

    @Test func timeoutDuringAdoptionDeletesNode() {
        var harness = recovering()
        harness.send(.flushed(step: 2, .success(())))
        harness.list(.success([Harness.name(5)]))
        harness.send(.giveUp(.timedOut))
        #expect(harness.send(.nodeRead(step: 3, node(77))) == [.delete(Harness.name(5))])
    }

    @Test func deniedReadOfTheFoundNodeIsReportedAsExists() {
        var harness = recovering()
        let denied = RequestFailure(.notAuthorized)
        harness.send(.flushed(step: 2, .success(())))
        harness.list(.success([Harness.name(5)]))
        harness.send(.nodeRead(step: 3, .failure(denied)))
        harness.send(.deleted(name: Harness.name(5), .success(())))
        #expect(harness.exitReasons == [.failed(denied, operation: "exists")])
    }
}
