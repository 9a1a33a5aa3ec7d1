#if NIOTransport
import NIOCore

// `Tests/Checks/fuzz` compiles this file into the module itself.
#if !FUZZER
@testable import ZooKeeper
#endif

/// A machine with one request of every kind in flight, to which a test or the fuzzer plays the server.
struct ScriptedSession {
    static let path = NodePath(unchecked: "/lock")
    static let requests: [Request] = [
        .create(path, data: [1], mode: .ephemeralSequential, acl: [.open]),
        .get(path, watch: WatchID(key: 1)),
        .exists(path, watch: WatchID(key: 2)),
        .children(path, watch: WatchID(key: 3)),
        .set(path, data: [], version: 1),
        .getACL(path),
        .setACL(path, acl: [.open], version: nil),
        .sync(path),
        .commit([
            .create(path, data: [], mode: .persistent, acl: [.open]),
            .create(path, data: [], mode: .ephemeralSequential, acl: [.open]),
            .set(path, data: [], version: nil), .check(path, version: 2), .delete(path, version: nil),
        ]),
        .delete(path, version: nil),
        .authenticate(Credential(scheme: "digest", data: [1])),
    ]

    private(set) var machine = ProtocolMachine(chroot: Chroot(NodePath(unchecked: "/app")), identity: nil)
    private(set) var events: [ProtocolMachine.Event] = []
    private(set) var hasFailed = false
    private var submittedCount = 0
    private var receivedCount = 0

    init(usesSASL: Bool = false) { machine.beginHandshake(saslToken: usesSASL ? [] : nil) }

    /// Passes the server's bytes to the machine, and submits the requests once it has connected.
    mutating func receive(_ bytes: ByteBuffer) {
        guard !hasFailed else { return }
        receivedCount += bytes.readableBytes
        hasFailed = (try? machine.receive(bytes, at: .origin)) == nil
        if case .saslChallenge(let token)? = machine.events.last {
            machine.continueAuthentication(with: token.isEmpty ? nil : token)
        }
        if machine.phase == .connected, submittedCount == 0 {
            for request in Self.requests where machine.submit(request, RequestID(key: UInt64(submittedCount))) == nil {
                submittedCount += 1
            }
        }
        events += machine.events
        machine.events = []
    }

    /// Ends the connection, and returns the rule that the machine has broken, if any.
    mutating func finish() -> String? {
        guard machine.frames.count <= receivedCount else { return "it stores more than it has received" }
        machine.connectionLost()
        events += machine.events
        let completed = events.compactMap { if case .completed(let id, _) = $0 { id.key } else { nil } }
        let carriedOver = machine.presented.compactMap(\.id?.key)
        guard (completed + carriedOver).sorted() == (0..<UInt64(submittedCount)).map({ $0 }) else {
            return "it has not completed each request exactly once: \(completed)"
        }
        let fired = events.compactMap { if case .fired(let id, _) = $0 { id.key } else { nil } }
        return Set(fired).count == fired.count ? nil : "it has fired a watch twice"
    }
}

/// The packets of a server, encoded independently of the code under test.
enum ServerPacket {
    static func integer(_ value: some FixedWidthInteger) -> [UInt8] {
        withUnsafeBytes(of: value.bigEndian) { Array($0) }
    }
    static func int(_ value: Int) -> [UInt8] { integer(Int32(value)) }
    static func field(_ bytes: [UInt8]) -> [UInt8] { int(bytes.count) + bytes }
    static func field(_ text: String) -> [UInt8] { field(Array(text.utf8)) }

    static func handshake(id: Int64 = 7, timeout: Int = 12_000, isReadOnly: Bool = false) -> [UInt8] {
        let password = field([UInt8](repeating: 9, count: 16))
        return field([int(0), int(timeout), integer(id), password, [isReadOnly ? 1 : 0]].flatMap { $0 })
    }

    static func response(xid: Int, zxid: Int64 = 1, status: Int = 0, _ parts: [UInt8]...) -> [UInt8] {
        field(([int(xid), integer(zxid), int(status)] + parts).flatMap { $0 })
    }

    static func event(type: Int, _ path: String) -> [UInt8] {
        response(xid: -1, zxid: -1, int(type), int(3), field(path))
    }

    /// The fields have the values 1 to 11 in the order of the protocol.
    static let stat: [UInt8] = [
        integer(Int64(1)), integer(Int64(2)), integer(Int64(3)), integer(Int64(4)), int(5), int(6), int(7),
        integer(Int64(8)), int(9), int(10), integer(Int64(11)),
    ].flatMap { $0 }

    static func operation(_ type: Int, isEnd: Bool = false) -> [UInt8] { int(type) + [isEnd ? 1 : 0] + int(0) }

    /// Successful responses to ``ScriptedSession/requests``, and an event that fires all of its watches.
    static let conversation: [UInt8] = [
        response(xid: 1, field("/app/lock0000000001"), stat),
        response(xid: 2, field([1, 2]), stat),
        response(xid: 3, stat),
        response(xid: 4, int(2), field("a"), field("é"), stat),
        response(xid: 5, stat),
        response(xid: -2),
        response(xid: 6, int(1), int(31), field("world"), field("anyone"), stat),
        response(xid: 7, stat),
        response(xid: 8, field("/app/lock")),
        response(
            xid: 9, operation(1), field("/app/lock"), operation(1), field("/app/lock0000000002"), operation(5), stat,
            operation(13), operation(2), operation(-1, isEnd: true)),
        event(type: 2, "/app/lock"),
        response(xid: 10),
    ].flatMap { $0 }
}
#endif
