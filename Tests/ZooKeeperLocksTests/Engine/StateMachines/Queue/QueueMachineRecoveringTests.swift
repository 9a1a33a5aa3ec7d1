import Testing
import ZooKeeper

@testable import ZooKeeperLocks

/// Tests recovery after the response to the create request is lost.
@Suite struct QueueMachineRecoveringTests {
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

    @Test func missingNodeIsCreatedAgainWithSameUUID() {
        var harness = recovering()
        harness.send(.flushed(step: 2, .success(())))
        #expect(
            harness.list(.success([Harness.other(1)])) == [.create(prefix: "_c_\(Harness.uuid)-lock-"), .list(step: 3)])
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
        #expect(harness.list(.failure(RequestFailure(.noNode))).first == .create(prefix: "_c_\(Harness.uuid)-lock-"))
    }

    @Test func aNodeOfAnEarlierSessionIsNotAdopted() {
        var harness = recovering()
        harness.send(.flushed(step: 2, .success(())))
        harness.list(.success([Harness.name(5)]))
        harness.send(.nodeRead(step: 3, node(77, isOurs: false)))
        #expect(!harness.isGranted)
        #expect(harness.isEnded)
    }

    @Test func earlierDuplicateIsAdopted() {
        var harness = recovering()
        harness.send(.flushed(step: 2, .success(())))
        harness.list(.success([]))
        // The first create request was executed after all, before the second one.
        harness.create(.success(Harness.own(6)))
        let actions = harness.list(.success([Harness.name(5), Harness.name(6)]))
        #expect(actions == [.delete(Harness.name(6), recording: false), .readNode(Harness.name(5), step: 4)])
        let granted = harness.send(.nodeRead(step: 4, node(1005)))
        #expect(granted.contains(.grant(Harness.own(5))))
        // The duplicate's deletion is requested again. It must not be mistaken for the deletion of the first znode.
        #expect(granted.contains(.delete(Harness.name(6), recording: false)))
        #expect(harness.machine.firstNode?.string == Harness.name(5))
        #expect(harness.send(.deleted(name: Harness.name(6), .success(()))) == [])
    }

    @Test func laterDuplicateIsDeleted() {
        var harness = recovering()
        harness.send(.flushed(step: 2, .success(())))
        harness.list(.success([]))
        harness.create(.success(Harness.own(5)))
        let actions = harness.list(.success([Harness.name(5), Harness.name(6)]))
        #expect(actions.first == .delete(Harness.name(6), recording: false))
        #expect(actions.contains(.grant(Harness.own(5))))
    }

    @Test func cancellationDuringRecoveryDeletesFoundNode() {
        var harness = recovering()
        harness.send(.giveUp(.cancelled))
        harness.send(.flushed(step: 2, .success(())))
        #expect(harness.list(.success([Harness.name(5)])) == [.delete(Harness.name(5), recording: false)])
        harness.send(.deleted(name: Harness.name(5), .success(())))
        #expect(harness.exitReasons == [.cancelled])
        #expect(harness.isEnded)
    }

    @Test func cancellationDuringRecoveryListsTwiceIfNoNodeIsFound() {
        var harness = recovering()
        harness.send(.giveUp(.cancelled))
        harness.send(.flushed(step: 2, .success(())))
        #expect(harness.list(.success([])) == [.pause(.untilStaleRequestsExpire, step: 3)])
        // Reconnecting does not shorten the pause.
        harness.send(.suspended)
        #expect(harness.send(.connected) == [])
        #expect(harness.send(.paused(step: 3)) == [.flush(step: 4), .list(step: 4)])
        harness.send(.flushed(step: 4, .success(())))
        harness.list(.success([]))
        #expect(harness.isEnded)
    }

    @Test func timeoutDuringAdoptionDeletesNode() {
        var harness = recovering()
        harness.send(.flushed(step: 2, .success(())))
        harness.list(.success([Harness.name(5)]))
        harness.send(.giveUp(.timedOut))
        #expect(harness.send(.nodeRead(step: 3, node(77))) == [.delete(Harness.name(5), recording: false)])
    }
}
