import Testing
import ZooKeeper

@testable import ZooKeeperLocks

/// Tests waiting behind znodes that the contender has no permission to read.
@Suite struct QueueMachineUnreadableTests {
    private static let denied = Result<Void, RequestFailure>.failure(RequestFailure(.notAuthorized))

    /// Returns a contender that waits behind `others`. Its own znode is watched, and the other watches are still
    /// pending.
    private func waiting(behind others: [Int32]) -> Harness {
        var harness = Harness()
        harness.enter()
        harness.create(.success(Harness.own(5)))
        harness.list(.success(others.map { Harness.other($0) } + [Harness.name(5)]))
        harness.send(.watched(Harness.name(5), .success(())))
        return harness
    }

    @Test func childWatchReplacesWatchOnUnreadablePredecessor() {
        var harness = waiting(behind: [1])
        #expect(harness.send(.watched(Harness.other(1), Self.denied)) == [.listAndWatch(step: harness.machine.step)])
        // The contender does not list the queue again until the children change.
        #expect(!harness.list(.success([Harness.other(1), Harness.name(5)])).contains { $0.lists })
        let actions = harness.send(.changed(QueueMachine.allChildren, .childrenChanged))
        #expect(actions == [.listAndWatch(step: harness.machine.step)])
        harness.list(.success([Harness.name(5)]))
        #expect(harness.isGranted)
    }

    @Test func childWatchIsDeferredWhileSecondPredecessorIsWatched() {
        var harness = waiting(behind: [1, 2])
        #expect(harness.send(.watched(Harness.other(1), .success(()))) == [])
        #expect(harness.send(.watched(Harness.other(2), Self.denied)) == [])
        #expect(harness.send(.changed(Harness.other(1), .deleted)) == [.readParent(step: harness.machine.step)])
        let head = ContenderName(Harness.other(1))
        // Only a listing can show whether the predecessor still exists.
        #expect(
            harness.send(.parentRead(step: harness.machine.step, .success(.ours(lastHead: head))))
                == [.listAndWatch(step: harness.machine.step)])
    }

    @Test func childWatchIsSetIfBothPredecessorsAreUnreadable() {
        var harness = waiting(behind: [1, 2])
        #expect(harness.send(.watched(Harness.other(2), Self.denied)) == [])
        #expect(harness.send(.watched(Harness.other(1), Self.denied)) == [.listAndWatch(step: harness.machine.step)])
    }

    /// No event would report the deletion of the contender's znode, so the predecessor's deletion alone cannot grant
    /// the lock.
    @Test func unreadableOwnNodeIsCheckedByListing() {
        var harness = Harness()
        harness.enter()
        harness.create(.success(Harness.own(5)))
        harness.list(.success([Harness.other(1), Harness.name(5)]))
        harness.send(.watched(Harness.other(1), .success(())))
        #expect(harness.send(.watched(Harness.name(5), Self.denied)) == [])
        #expect(harness.send(.changed(Harness.other(1), .deleted)) == [.list(step: harness.machine.step)])
        harness.list(.success([Harness.name(5)]))
        #expect(harness.isGranted)
    }

    @Test func deniedWatchIsRetriedAfterReconnect() {
        var harness = waiting(behind: [1])
        harness.send(.watched(Harness.other(1), Self.denied))
        harness.list(.success([Harness.other(1), Harness.name(5)]))
        harness.send(.suspended)
        #expect(harness.send(.connected) == [.watch(Harness.other(1)), .watch(Harness.name(5))])
        #expect(harness.send(.watched(Harness.other(1), Self.denied)) == [.listAndWatch(step: harness.machine.step)])
    }
}

extension QueueMachine.Action {
    fileprivate var lists: Bool {
        switch self {
        case .send(.list), .send(.listAndWatch): true
        default: false
        }
    }
}
