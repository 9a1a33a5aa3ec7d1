import Testing
import ZooKeeper

@testable import ZooKeeperLocks

/// Tests the fast path for entering a queue that is expected to be empty.
@Suite struct QueueMachineFastPathTests {
    private let own = Harness.own(5)
    private let create = QueueMachine.Action.create(prefix: ContenderName.prefix(uuid: Harness.uuid))

    private func entered() -> Harness {
        var harness = Harness()
        let actions = harness.send(.enter(uuid: Harness.uuid, isConnected: true, expectsEmptyQueue: true))
        #expect(actions == [create])
        return harness
    }

    @Test func firstContenderIsGrantedWithoutListing() {
        var harness = entered()
        let actions = harness.send(.created(.success(own), isFirst: true))
        #expect(actions.contains(.grant(own)))
        #expect(!actions.contains { if case .send(.list) = $0 { true } else { false } })
        let released = harness.send(.release)
        #expect(released.contains(.delete(own.name)))
        #expect(harness.machine.firstNode?.string == own.name)
    }

    @Test func numberThatMayRepeatGrantsNothingOnTheFastPath() {
        var harness = entered()
        #expect(harness.send(.created(.success(Harness.own(.max)), isFirst: true)) == [.list(step: 1)])
    }

    @Test func contenderNotKnownToBeFirstListsQueue() {
        var harness = entered()
        let actions = harness.send(.created(.success(own)))
        #expect(actions == [.list(step: 1)])
        harness.list(.success([Harness.other(4), own.name]))
        guard case .waiting(let wait) = harness.machine.phase else {
            Issue.record("\(harness.machine.phase)")
            return
        }
        #expect(wait.predecessor.string == Harness.other(4))
        #expect(harness.machine.firstNode == nil)
    }

    @Test func missingParentIsCreatedAndQueueIsListed() {
        var harness = entered()
        let missing = harness.send(.created(.failure(RequestFailure(.noNode))))
        #expect(missing == [.createParents(step: 2)])
        let again = harness.send(.parentsCreated(step: 2, .success(())))
        #expect(again == [create, .list(step: 3)])
    }

    @Test func lostCreateResponseStartsRecovery() {
        var harness = entered()
        let actions = harness.send(.created(.failure(Harness.unknown)))
        #expect(actions == [.flush(step: 2), .list(step: 2)])
    }

    /// A contender that is leaving anyway does not wait for a listing.
    @Test(arguments: [true, false]) func cancelledContenderLeavesWithoutListing(isFirst: Bool) {
        var harness = entered()
        let givenUp = harness.send(.giveUp(.cancelled))
        #expect(givenUp == [])
        let actions = harness.send(.created(.success(own), isFirst: isFirst))
        #expect(actions == [.delete(own.name)])
        let ended = harness.send(.deleted(name: own.name, .success(())))
        #expect(ended == [.reportExit(.cancelled, nil), .end])
    }

    /// The listing is sent together with the delete request.
    @Test func timedOutContenderReportsPosition() {
        var harness = entered()
        harness.send(.giveUp(.timedOut))
        let actions = harness.send(.created(.success(own)))
        #expect(actions == [.list(step: QueueMachine.refreshPositionStep), .delete(own.name)])
        harness.send(.listed(step: QueueMachine.refreshPositionStep, .success([Harness.other(4), own.name])))
        let ended = harness.send(.deleted(name: own.name, .success(())))
        #expect(ended == [.reportExit(.timedOut, .init(count: 1, head: Harness.other(4))), .end])
    }

    /// What was known about the queue in one session does not apply to the next.
    @Test func fastPathIsNotUsedInNextSession() {
        var harness = entered()
        harness.send(.sessionEnded(.sessionExpired))
        let actions = harness.send(.enter(uuid: "11111111-2222-3333-4444-555555555555", isConnected: true))
        #expect(actions.count == 2 && actions.last == .list(step: 2))
    }

    /// Another client deleted the contender's znode before the listing arrived.
    @Test func reentryListsQueue() {
        var harness = entered()
        harness.send(.created(.success(own)))
        let actions = harness.send(.listed(step: 1, .success([Harness.other(4)])))
        harness.expectRejoining(after: actions)
    }
}
