import Testing
import ZooKeeper

@testable import ZooKeeperLocks

/// Feeds events to one contender's machine and records the resulting actions.
struct Harness {
    typealias Machine = QueueMachine

    var machine: QueueMachine
    var actions: [QueueMachine.Action] = []
    static let uuid = "7f3c0a52-1111-2222-3333-444455556666"
    static let nextUUID = "7f3c0a52-1111-2222-3333-444455556667"

    init(onlyIfAvailable: Bool = false, injectedBugs: InjectedBugs = .none) {
        machine = QueueMachine(onlyIfAvailable: onlyIfAvailable, injectedBugs: injectedBugs)
    }

    static func name(_ sequence: Int32, uuid: String = uuid) -> String {
        let digits = String(sequence.magnitude)
        let width = sequence < 0 ? 9 : 10
        let padded = String(repeating: "0", count: max(0, width - digits.count)) + digits
        return ContenderName.prefix(uuid: uuid) + (sequence < 0 ? "-" : "") + padded
    }

    static func other(_ sequence: Int32) -> String { name(sequence, uuid: "00000000-0000-0000-0000-000000000000") }

    static func own(_ sequence: Int32) -> QueueMachine.OwnNode {
        QueueMachine.OwnNode(name: name(sequence), czxid: 1000 + Int64(sequence))
    }

    static let unknown = RequestFailure(.connectionLost, outcomeIsUnknown: true)
    static let notSent = RequestFailure(.connectionLost)

    /// Sends the event to the machine and returns the actions that it produces.
    @discardableResult
    mutating func send(_ event: QueueMachine.Event, leaseIsValid: Bool = true) -> [QueueMachine.Action] {
        let new = machine.handle(event, leaseIsValid: leaseIsValid)
        actions += new
        return new
    }

    @discardableResult
    mutating func enter(isConnected: Bool = true) -> [QueueMachine.Action] {
        send(.enter(uuid: Self.uuid, isConnected: isConnected))
    }

    /// Sends a listing as the response to the machine's current step.
    @discardableResult
    mutating func list(_ result: Result<[String], RequestFailure>) -> [QueueMachine.Action] {
        send(.listed(step: machine.step, result.map(QueueListing.init)))
    }

    @discardableResult
    mutating func create(_ result: Result<QueueMachine.OwnNode, RequestFailure>) -> [QueueMachine.Action] {
        send(.created(result))
    }

    /// Checks that `actions` discard the missing znode, and that the contender then enters with its next UUID.
    mutating func expectRejoining(
        after actions: [QueueMachine.Action], sourceLocation: SourceLocation = #_sourceLocation
    ) {
        #expect(actions == [.discard(Self.name(5))], sourceLocation: sourceLocation)
        let entry = send(.deleted(name: Self.name(5), .failure(RequestFailure(.noNode))))
        let prefix = ContenderName.prefix(uuid: Self.nextUUID)
        #expect(entry == [.create(prefix: prefix), .list(step: machine.step)], sourceLocation: sourceLocation)
    }

    /// Returns a contender that waits behind `other(1)` and has both watches set.
    static func waiting() -> Harness {
        var harness = Harness()
        harness.enter()
        harness.create(.success(own(5)))
        harness.list(.success([other(1), name(5)]))
        harness.send(.watched(other(1), .success(())))
        harness.send(.watched(name(5), .success(())))
        return harness
    }

    /// Returns a contender that waits behind `other(1)` and `other(2)` and has all watches set.
    static func third() -> Harness {
        var harness = Harness()
        harness.enter()
        harness.create(.success(own(5)))
        harness.list(.success([other(1), other(2), name(5)]))
        for node in [other(2), name(5), other(1)] { harness.send(.watched(node, .success(()))) }
        return harness
    }

    static func held() -> Harness {
        var harness = Harness()
        harness.enter()
        harness.create(.success(own(5)))
        harness.list(.success([name(5)]))
        return harness
    }

    var isGranted: Bool { actions.contains { if case .grant = $0 { true } else { false } } }
    var isEnded: Bool { actions.last == .end && machine.isEnded }
    var exitReasons: [QueueMachine.ExitReason] {
        actions.compactMap { if case .reportExit(let reason, _) = $0 { reason } else { nil } }
    }
}

/// Shorthands for the expected requests.
extension QueueMachine.Action {
    static func create(prefix: String) -> Self { .send(.create(prefix: prefix)) }
    static func list(step: Int) -> Self { .send(.list(step: step)) }
    static func listAndWatch(step: Int) -> Self { .send(.listAndWatch(step: step)) }
    static func createParents(step: Int) -> Self { .send(.createParents(step: step)) }
    static func watch(_ name: String) -> Self { .send(.watch(name)) }
    static func readParent(step: Int) -> Self { .send(.readParent(step: step)) }
    static func touch(_ name: String) -> Self { .send(.touch(name)) }
    static func replace(_ name: String, with reader: String) -> Self { .send(.replace(name, with: reader)) }
    static func verify(_ own: QueueMachine.OwnNode, step: Int) -> Self { .send(.verify(own.name, step: step)) }
    static func flush(step: Int) -> Self { .send(.flush(step: step)) }
    static func readNode(_ name: String, step: Int) -> Self { .send(.readNode(name, step: step)) }
    static func delete(_ name: String, recordingAt: Int32? = nil) -> Self {
        .send(.delete(name, recordingAt: recordingAt))
    }
}
