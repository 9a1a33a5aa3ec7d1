import Testing
import ZooKeeper

@testable import ZooKeeperLocks

/// Behind znodes that the contender may not read.
@Suite struct QueueMachineUnreadableTests {
    private static let refused = Result<Void, RequestFailure>.failure(RequestFailure(.notAuthorized))

    /// Stands behind these, with its own node watched, and has not heard of the others.
    private func waiting(behind others: [Int32]) -> Harness {
        var harness = Harness()
        harness.enter()
        harness.create(.success(Harness.own(5)))
        harness.list(.success(others.map { Harness.other($0) } + [Harness.name(5)]))
        harness.send(.watched(Harness.name(5), .success(())))
        return harness
    }

    @Test func theListIsWatchedInPlaceOfThePredecessor() {
        var harness = waiting(behind: [1])
        #expect(harness.send(.watched(Harness.other(1), Self.refused)) == [.listAndWatch(step: harness.machine.step)])
        // It has seen what there is, and does not ask for it again until somebody comes or goes.
        #expect(!harness.list(.success([Harness.other(1), Harness.name(5)])).contains { $0.lists })
        let actions = harness.send(.changed(QueueMachine.allChildren, .childrenChanged))
        #expect(actions == [.listAndWatch(step: harness.machine.step)])
        harness.list(.success([Harness.name(5)]))
        #expect(harness.isGranted)
    }

    @Test func theListIsLeftAloneWhileTheForerunnerTells() {
        var harness = waiting(behind: [1, 2])
        #expect(harness.send(.watched(Harness.other(1), .success(()))) == [])
        #expect(harness.send(.watched(Harness.other(2), Self.refused)) == [])
        #expect(harness.send(.changed(Harness.other(1), .deleted)) == [.look(step: harness.machine.step)])
        let head = ContenderName(Harness.other(1))
        // Whether the predecessor is there, the list alone can say.
        #expect(
            harness.send(.looked(step: harness.machine.step, .success(.ours(lastHead: head))))
                == [.listAndWatch(step: harness.machine.step)])
    }

    @Test func theListIsWatchedWhereNeitherMayBeRead() {
        var harness = waiting(behind: [1, 2])
        #expect(harness.send(.watched(Harness.other(2), Self.refused)) == [])
        #expect(harness.send(.watched(Harness.other(1), Self.refused)) == [.listAndWatch(step: harness.machine.step)])
    }

    /// Nobody says when it is removed, so the deletion of the predecessor's is no grant.
    @Test func anOwnNodeThatMayNotBeReadIsLookedForInTheList() {
        var harness = Harness()
        harness.enter()
        harness.create(.success(Harness.own(5)))
        harness.list(.success([Harness.other(1), Harness.name(5)]))
        harness.send(.watched(Harness.other(1), .success(())))
        #expect(harness.send(.watched(Harness.name(5), Self.refused)) == [])
        #expect(harness.send(.changed(Harness.other(1), .deleted)) == [.list(step: harness.machine.step)])
        harness.list(.success([Harness.name(5)]))
        #expect(harness.isGranted)
    }

    @Test func theNextConnectionAsksAnew() {
        var harness = waiting(behind: [1])
        harness.send(.watched(Harness.other(1), Self.refused))
        harness.list(.success([Harness.other(1), Harness.name(5)]))
        harness.send(.suspended)
        #expect(harness.send(.connected) == [.watch(Harness.other(1)), .watch(Harness.name(5))])
        #expect(harness.send(.watched(Harness.other(1), Self.refused)) == [.listAndWatch(step: harness.machine.step)])
    }
}

extension QueueMachine.Action {
    fileprivate var lists: Bool {
        switch self {
        case .list, .listAndWatch: true
        default: false
        }
    }
}
