#if NIOTransport
import NIOCore
import Testing

@testable import ZooKeeper

private typealias Packet = ServerPacket

extension ProtocolMachine {
    fileprivate static func connected() throws -> Self {
        var machine = ProtocolMachine(chroot: Chroot(), identity: nil)
        try machine.reconnect()
        _ = machine.takePackets()
        return machine
    }

    fileprivate mutating func reconnect() throws {
        connectionLost()
        beginHandshake()
        try take(Packet.handshake())
    }

    @discardableResult
    fileprivate mutating func take(_ bytes: [UInt8]) throws -> [Event] {
        events = []
        try receive(ByteBuffer(bytes: bytes), at: .origin)
        defer { events = [] }
        return events
    }

    /// Returns the outgoing packets without their lengths.
    fileprivate mutating func takePackets() -> [[UInt8]] {
        var packets: [[UInt8]] = []
        outgoing.drain { buffer in
            var buffer = buffer
            while let packet = buffer.readLengthPrefixedSlice(as: Int32.self) { packets.append(Array(buffer: packet)) }
        }
        return packets
    }

    fileprivate mutating func takeOpcodes() -> [Opcode?] {
        takePackets().map { ByteBuffer(bytes: $0).getInteger(at: 4, as: Int32.self).flatMap(Opcode.init) }
    }

    fileprivate mutating func send(_ request: Request, key: UInt64 = 0) {
        let error = submit(request, RequestID(key: key))
        #expect(error == nil)
    }
}

@Suite struct ProtocolMachineTests {
    private let path = NodePath(unchecked: "/a")
    private let credential = Credential(scheme: "digest", data: [1])

    private func failure(_ key: UInt64, mayBeExecuted: Bool) -> ProtocolMachine.Event {
        .completed(RequestID(key: key), .failure(TransportError(code: .connectionLost, mayBeExecuted: mayBeExecuted)))
    }

    @Test func resumedSessionSendsItsIdentityTimeoutAndLastZxid() throws {
        var machine = try ProtocolMachine.connected()
        machine.send(.sync(path))
        try machine.take(Packet.response(xid: 1, zxid: 55, Packet.field("/a")))
        machine.connectionLost()
        machine.beginHandshake()
        let fields = [
            Packet.int(0), Packet.integer(Int64(55)), Packet.int(12_000), Packet.integer(Int64(7)),
            Packet.field([UInt8](repeating: 9, count: 16)), [0],
        ]
        #expect(machine.takePackets() == [fields.flatMap { $0 }])
    }

    @Test(arguments: [Packet.handshake(id: 0, timeout: 0), Packet.handshake(id: 8)])
    func serverThatDoesNotResumeTheSessionExpiresIt(response: [UInt8]) throws {
        var machine = try ProtocolMachine.connected()
        machine.connectionLost()
        machine.beginHandshake()
        #expect(try machine.take(response) == [.expired])
        machine.connectionLost()
        #expect(machine.phase == .ended)
    }

    @Test(arguments: [Array("HTTP/1.1 400".utf8), Packet.handshake(timeout: 0), Packet.handshake(isReadOnly: true)])
    func invalidHandshakeIsNotZooKeeper(response: [UInt8]) {
        var machine = ProtocolMachine(chroot: Chroot(), identity: nil)
        machine.beginHandshake()
        #expect(throws: ConnectionFailure.notZooKeeper) { try machine.take(response) }
    }

    @Test func lostConnectionIsReportedBeforeItsRequestsFailAndLaterRequestsAreRejected() throws {
        var machine = try ProtocolMachine.connected()
        machine.send(.delete(path, version: nil), key: 1)
        machine.connectionLost()
        #expect(machine.events == [.disconnected, failure(1, mayBeExecuted: true)])
        #expect(machine.takePackets().isEmpty)
        let error = machine.submit(.sync(path), RequestID(key: 2))
        #expect(error == TransportError(code: .connectionLost, mayBeExecuted: false))
    }

    @Test func responseOutOfOrderFailsTheConnection() throws {
        var machine = try ProtocolMachine.connected()
        for key: UInt64 in [1, 2] { machine.send(.delete(path, version: nil), key: key) }
        #expect(throws: ConnectionFailure.malformedResponse) { try machine.take(Packet.response(xid: 2)) }
    }

    @Test func requestNumbersSkipTheReservedOnesWhenTheyWrapAround() throws {
        var machine = try ProtocolMachine.connected()
        machine.lastXID = .max - 1
        for _ in 0..<2 { machine.send(.sync(path)) }
        #expect(machine.pending.map(\.xid) == [.max, 1])
    }

    @Test func failedTransactionReportsTheOperationThatCausedIt() throws {
        var machine = try ProtocolMachine.connected()
        machine.send(.commit([.check(path, version: nil), .delete(path, version: nil), .check(path, version: nil)]))
        let results = [0, -111, -2].flatMap { Packet.operation(-1) + Packet.int($0) }
        let error = TransportError(code: .notEmpty, mayBeExecuted: false, failedOperation: 1)
        #expect(try machine.take(Packet.response(xid: 1, results)) == [.completed(RequestID(key: 0), .failure(error))])
    }

    @Test func newConnectionPresentsCredentialsAndThenRestoresWatchesFromTheLastZxid() throws {
        var machine = try ProtocolMachine.connected()
        machine.send(.authenticate(credential))
        try machine.take(Packet.response(xid: -4, zxid: 0))
        machine.send(.exists(path, watch: WatchID(key: 1)))
        machine.send(.get(NodePath(unchecked: "/b"), watch: WatchID(key: 2)))
        try machine.take(
            Packet.response(xid: 1, zxid: 5, status: -101) + Packet.response(xid: 2, zxid: 5, status: -101))
        let restoration = [
            Packet.int(-8), Packet.int(101), Packet.integer(Int64(5)), Packet.int(0), Packet.int(1), Packet.field("/a"),
            Packet.int(0),
        ].flatMap { $0 }
        for _ in 0..<2 {
            try machine.reconnect()
            let packets = machine.takePackets()
            #expect(packets.map { Array($0.prefix(4)) } == [0, -4, -8].map(Packet.int))
            #expect(packets.last == restoration)
            #expect(try machine.take(Packet.response(xid: -4) + Packet.response(xid: -8, zxid: 99)) == [])
        }
        #expect(try machine.take(Packet.event(type: 1, "/a")) == [.fired(WatchID(key: 1), .created)])
        #expect(machine.watches.isEmpty)
    }

    @Test func connectionFailsIfTheServerDoesNotRestoreItsWatches() throws {
        var machine = try ProtocolMachine.connected()
        #expect(throws: ConnectionFailure.self) { try machine.take(Packet.response(xid: -8, status: -127)) }
    }

    @Test func manyWatchesAreRestoredInSeveralPackets() {
        var registry = WatchRegistry()
        let paths = (0..<3000).map { NodePath(unchecked: "/" + String(repeating: "x", count: 90) + "\($0)") }
        for path in paths {
            registry.recordResponse(.init(id: WatchID(key: 1), path: path, list: .children), status: 0)
        }
        let batches = registry.batches(prefixLength: 10)
        #expect(batches.count == 3)
        #expect(Set(batches.flatMap(\.children)) == Set(paths))
    }

    @Test func unansweredCredentialsSurviveTheConnectionAndHoldBackOtherRequests() throws {
        var machine = try ProtocolMachine.connected()
        machine.send(.authenticate(credential), key: 1)
        machine.send(.authenticate(Credential(scheme: "digest", data: [2])), key: 2)
        machine.send(.sync(path), key: 3)
        #expect(machine.takeOpcodes() == [.auth])
        machine.connectionLost()
        #expect(machine.events == [.disconnected, failure(3, mayBeExecuted: false)])

        try machine.reconnect()
        machine.send(.sync(path), key: 4)
        #expect(machine.takeOpcodes().dropFirst() == [.auth, .auth])
        let events = try machine.take(Packet.response(xid: -4) + Packet.response(xid: -4))
        #expect(events == [1, 2].map { .completed(RequestID(key: $0), .success(.done)) })
        #expect(machine.takeOpcodes() == [.sync])
    }

    @Test func rejectedCredentialEndsTheSession() throws {
        var machine = try ProtocolMachine.connected()
        machine.send(.authenticate(credential))
        #expect(try machine.take(Packet.response(xid: -4, status: -115)).last == .authenticationFailed)
        #expect(machine.phase == .ended)
    }

    @Test func sessionIsConnectedOnlyAfterSASL() throws {
        var machine = ProtocolMachine(chroot: Chroot(), identity: nil)
        machine.beginHandshake(saslToken: [1])
        #expect(try machine.take(Packet.handshake()) == [])
        #expect(machine.takeOpcodes().last == .sasl)
        #expect(try machine.take(Packet.response(xid: 0, Packet.field([2]))) == [.saslChallenge([2])])
        let error = machine.submit(.sync(path), RequestID(key: 0))
        #expect(error?.code == .connectionLost)
        machine.continueAuthentication(with: nil)
        #expect(machine.events == [.connected(sessionID: 7, timeout: .seconds(12))])
    }

    @Test func idleConnectionIsPingedAfterAThirdAndAbandonedAfterTwoThirdsOfTheTimeout() throws {
        var machine = try ProtocolMachine.connected()
        #expect(machine.checkLiveness(at: .origin + .seconds(3)) == .checkAgain(after: .seconds(1)))
        #expect(machine.takeOpcodes() == [])
        #expect(machine.checkLiveness(at: .origin + .seconds(4)) == .checkAgain(after: .seconds(4)))
        #expect(machine.takeOpcodes() == [.ping])
        #expect(machine.checkLiveness(at: .origin + .seconds(8)) == .serverIsSilent)
    }

    @Test func closeFollowsTheRequestsInFlight() throws {
        var machine = try ProtocolMachine.connected()
        machine.send(.delete(path, version: nil))
        let isSent = machine.close()
        #expect(isSent)
        #expect(machine.takeOpcodes() == [.delete, .closeSession])
        let events = try machine.take(Packet.response(xid: 1) + Packet.response(xid: 2))
        #expect(events == [.completed(RequestID(key: 0), .success(.done)), .closed])
    }
}
#endif
