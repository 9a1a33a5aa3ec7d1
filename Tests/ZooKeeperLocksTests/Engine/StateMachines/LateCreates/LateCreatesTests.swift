import Testing
import ZooKeeper

@testable import ZooKeeperLocks

/// Tests when a session checks for the znodes of abandoned create requests.
@Suite struct LateCreatesTests {
    private var machine = LateCreates<Void>(capacity: 2)

    @discardableResult private mutating func send(_ event: LateCreates<Void>.Event) -> [String] {
        machine.handle(event).map { action in
            switch action {
            case .send(let request): request.operation
            case .remove(let node, _): "remove \(node)"
            case .startTimer: "timer"
            case .reportOverflow: "overflow"
            }
        }
    }

    @discardableResult private mutating func abandon(_ name: String) -> [String] {
        send(.abandoned(NodePath(unchecked: "/a/\(name)"), ()))
    }

    /// Completes the quorum write and the listing that must follow it.
    @discardableResult private mutating func list(_ names: [String]) -> [String] {
        #expect(send(.response(.success(.done))) == ["children"])
        return send(.response(.success(.children(names, Stat()))))
    }

    @Test(arguments: ["", "0000000007", "-000000007", "-2147483648"])
    mutating func foundZnodeIsRemovedAndEndsTheChecks(suffix: String) {
        #expect(abandon("x-") == ["commit", "timer"])
        #expect(list(["y-" + suffix, "x-" + suffix]) == ["remove /a/x-" + suffix])
        #expect(send(.timerFired) == [])
        #expect(send(.connected) == [])
    }

    @Test mutating func timerOnlyWritesAndEachConnectionLists() {
        abandon("x")
        #expect(list([]) == [])
        #expect(send(.timerFired) == ["commit", "timer"])
        #expect(send(.response(.success(.done))) == [])
        #expect(send(.connected) == ["commit"])
        // The write in flight may belong to the previous connection.
        #expect(send(.connected) == [])
        #expect(list([]) == ["commit"])
        #expect(list(["x"]) == ["remove /a/x"])
    }

    @Test mutating func failedListingIsRepeatedByTheTimer() {
        abandon("x")
        #expect(send(.response(.failure(RequestFailure(.notAuthorized)))) == ["children"])
        #expect(send(.response(.failure(RequestFailure(.throttled)))) == [])
        send(.timerFired)
        #expect(list(["x"]) == ["remove /a/x"])
    }

    @Test mutating func oldestRequestsAreForgottenBeyondTheCapacity() {
        for name in ["w", "x"] { abandon(name) }
        #expect(abandon("y") == ["overflow"])
        #expect(abandon("z") == [])
        #expect(list(["w", "x", "y", "z"]) == ["remove /a/y", "remove /a/z"])
    }
}
