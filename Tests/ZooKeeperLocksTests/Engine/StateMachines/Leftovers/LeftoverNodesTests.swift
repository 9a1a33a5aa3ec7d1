import Testing
import ZooKeeper

@testable import ZooKeeperLocks

/// Tests when a session checks for the znodes of abandoned create requests, and how it retries deletes.
@Suite struct LeftoverNodesTests {
    private var nodes = LeftoverNodes<Void>(capacity: 2)
    private var inFlight: [LeftoverNodes<Void>.Query] = []

    @discardableResult private mutating func send(_ event: LeftoverNodes<Void>.Event) -> [String] {
        nodes.handle(event).map { action in
            switch action {
            case .send(let query):
                inFlight.append(query)
                if case .delete(let removal) = query { return "delete \(removal.node)" }
                return query.request.operation
            case .finish(let node, _, .success): return "finish \(node)"
            case .finish(let node, _, .failure(let failure)): return "finish \(node): \(failure.code)"
            case .startTimer: return "timer"
            case .pause: return "pause"
            case .reportOrphan: return "orphan"
            case .reportOverflow: return "overflow"
            }
        }
    }

    @discardableResult private mutating func respond(_ reply: Reply = .done) -> [String] {
        send(.response(inFlight.removeFirst(), .success(reply)))
    }

    @discardableResult private mutating func fail(_ code: ZooKeeperError.Code) -> [String] {
        send(.response(inFlight.removeFirst(), .failure(RequestFailure(code))))
    }

    @discardableResult private mutating func abandon(_ name: String, deletes: Bool = true) -> [String] {
        send(.abandoned(NodePath(unchecked: "/a/\(name)"), (), deletes: deletes))
    }

    @discardableResult private mutating func discard(_ name: String) -> [String] {
        send(.discarded(NodePath(unchecked: "/a/\(name)"), ()))
    }

    /// Completes the quorum write and the listing that must follow it.
    @discardableResult private mutating func list(_ names: [String]) -> [String] {
        #expect(respond() == ["children"])
        return respond(.children(names, Stat()))
    }

    @Test(arguments: ["", "0000000007", "-000000007", "-2147483648"])
    mutating func foundZnodeIsRemovedAndEndsTheChecks(suffix: String) {
        #expect(abandon("x-") == ["commit", "timer"])
        #expect(list(["y-" + suffix, "x-" + suffix]) == ["delete /a/x-" + suffix])
        #expect(respond() == ["finish /a/x-" + suffix])
        #expect(send(.timerFired) == [])
        #expect(send(.connected) == [])
    }

    @Test mutating func znodeThatItsOwnerRemovesIsOnlyReported() {
        abandon("x", deletes: false)
        #expect(list(["x"]) == ["finish /a/x"])
    }

    @Test mutating func timerOnlyWritesAndEachConnectionLists() {
        abandon("x")
        #expect(list([]) == [])
        #expect(send(.timerFired) == ["commit", "timer"])
        #expect(respond() == [])
        #expect(send(.connected) == ["commit"])
        // The write in flight may belong to the previous connection.
        #expect(send(.connected) == [])
        #expect(list([]) == ["commit"])
        #expect(list(["x"]) == ["delete /a/x"])
    }

    @Test mutating func failedListingIsRepeatedByTheTimer() {
        abandon("x")
        #expect(fail(.notAuthorized) == ["children"])
        #expect(fail(.throttled) == [])
        send(.timerFired)
        #expect(list(["x"]) == ["delete /a/x"])
    }

    @Test mutating func oldestRequestsAreForgottenBeyondTheCapacity() {
        for name in ["w", "x"] { abandon(name) }
        #expect(abandon("y") == ["overflow"])
        #expect(abandon("z") == [])
        #expect(list(["w", "x", "y", "z"]) == ["delete /a/y", "delete /a/z"])
    }

    @Test(arguments: [false, true]) mutating func failedDeletesAreRetriedInOrder(reconnects: Bool) {
        #expect(discard("writer") + discard("reader") == ["delete /a/writer", "delete /a/reader"])
        #expect(fail(.connectionLost) + fail(.connectionLost) == ["pause"])
        #expect(send(reconnects ? .connected : .paused) == ["delete /a/writer", "delete /a/reader"])
        #expect(fail(.noNode) + respond() == ["finish /a/writer: noNode", "finish /a/reader"])
        #expect(send(.paused) == [])
    }

    @Test mutating func thousandsOfParentsAreListedInFewRoundTrips() {
        nodes = LeftoverNodes()
        for key in 0..<2000 { send(.abandoned(NodePath(unchecked: "/\(key)/x"), ())) }
        var bursts: [Int] = []
        while !inFlight.isEmpty {
            bursts.append(inFlight.count)
            for _ in inFlight.indices { respond(.children([], Stat())) }
        }
        #expect(bursts.count < 25 && bursts.max() == 128 && bursts.reduce(0, +) == 2002)
    }

    @Test mutating func deniedDeleteOfAMissingZnodeLeavesNoOrphan() {
        discard("x")
        #expect(fail(.notAuthorized) + fail(.noNode) == ["exists", "finish /a/x: noNode"])
        #expect(nodes.orphans.isEmpty)
    }

    @Test mutating func orphanIsReportedOnceAndGetsOneAttemptForEachCall() {
        discard("x")
        #expect(fail(.notAuthorized) + respond() == ["exists", "orphan", "finish /a/x: notAuthorized", "timer"])
        discard("x")
        #expect(fail(.notAuthorized) + fail(.notAuthorized) == ["exists", "finish /a/x: notAuthorized"])
        discard("x")
        #expect(fail(.connectionLost) == ["finish /a/x: connectionLost"])
        #expect(nodes.orphans == [NodePath(unchecked: "/a"): ["x"]])
        discard("x")
        #expect(respond() == ["finish /a/x"] && nodes.orphans.isEmpty)
    }

    @Test mutating func orphanIsDeletedOnceThePermissionIsGranted() {
        discard("x")
        fail(.notAuthorized)
        respond()
        #expect(send(.timerFired) + fail(.notAuthorized) + respond() == ["delete /a/x", "timer", "exists"])
        #expect(send(.timerFired) + respond() == ["delete /a/x", "timer"])
        #expect(send(.timerFired) == [] && nodes.orphans.isEmpty)
    }

    @Test mutating func endOfTheSessionFinishesEveryDelete() {
        for name in ["paused", "sent"] { discard(name) }
        fail(.throttled)
        #expect(send(.sessionEnded(.closed)) == ["finish /a/paused: closed"])
        #expect(fail(.closed) + discard("late") == ["finish /a/sent: closed", "finish /a/late: closed"])
        #expect(abandon("x") == [])
    }

    @Test mutating func denialThatArrivesAfterTheEndOfTheSessionFinishesItsDelete() {
        discard("x")
        send(.sessionEnded(.closed))
        #expect(fail(.notAuthorized) == ["finish /a/x: notAuthorized"])
    }
}
