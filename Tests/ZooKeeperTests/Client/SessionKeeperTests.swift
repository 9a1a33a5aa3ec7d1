import TestSupport
import Testing
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper

/// A client that abandons a session must close it on the server. Otherwise its ephemeral znodes block other clients for
/// a full session timeout.
@Suite(.lightweight) struct SessionKeeperTests {
    /// The session must be kept because requests sent over the lost connections may have been executed.
    @Test func sessionSurvivesRepeatedDisconnectsBeforeFirstResponse() async throws {
        let (made, opened) = (Counter(), Promise<ScriptedTransport>())
        let connecting = Task {
            try await ZooKeeperClient.connect(.quiet("peer:2181")) {
                made.add()
                return ScriptedTransport(opened)
            }
        }
        let transport = await opened.value()
        for _ in 0..<100 {
            transport.connect()
            transport.breakConnection()
        }
        #expect(transport.session?.connectionStatus == .suspended)
        transport.connect()
        transport.respond()
        // A replacement session would never receive a response, so cancel instead of hanging.
        if transport.session?.connectionStatus != .connected { connecting.cancel() }
        let client = try await connecting.value
        #expect(client.sessionID == ScriptedTransport.sessionID)
        #expect(made.value == 1)
        await client.close()
    }

    @Test func closeDuringReconnectNotifiesServer() async throws {
        let opened = Promise<ScriptedTransport>()
        let connecting = Task { try await ZooKeeperClient.connect(.quiet("peer:2181")) { ScriptedTransport(opened) } }
        let transport = await opened.value()
        transport.connect()
        transport.respond()
        let client = try await connecting.value
        transport.breakConnection()
        let start = ContinuousClock.now
        let closing = Task { await client.close() }
        try await waitUntil { transport.session?.connectionStatus != .suspended }
        transport.connect()
        let outage = ContinuousClock.now - start
        await closing.value
        if outage < .seconds(1) {
            #expect(transport.wasConnectedAtClose == true)
        } else {
            print("reconnected \(outage) after close(), which is longer than close() waits")
            #expect(transport.wasConnectedAtClose != nil)
        }
    }

    /// The C client stores every credential that it is given and resends all of them on each reconnect.
    @Test func acceptedCredentialIsNotSentAgain() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let credential = Credential.digest(user: "shop", password: "secret")
            try await client.authenticate(credential)
            try await ensemble.disconnect(client)
            // This call would block until the client reconnects if it sent a request.
            try await within(.seconds(60)) { try await client.authenticate(credential) }
            try await ensemble.reconnect(client)
            await client.close()
            await #expect(throws: ZooKeeperError.self) { try await client.authenticate(credential) }
        }
    }
}

/// A server that is behind a session's last seen zxid rejects that session indefinitely, while it serves other sessions
/// normally.
@Suite(.lightweight) struct RefusedSessionTests {
    /// - Parameters:
    ///   - rejections: The number of later sessions that are also rejected after their first response.
    ///   - onResponse: Called with the rejected session's transport whenever another session receives a response.
    private static func withRejectedSession(
        rejections: Int = 0,
        onResponse: @escaping @Sendable (ScriptedTransport) -> Void = { _ in },
        _ body: (ZooKeeperClient, ScriptedTransport, Counter) async throws -> Void
    ) async throws {
        let (others, opened) = (Counter(), Promise<ScriptedTransport>())
        let connecting = Task {
            try await ZooKeeperClient.connect(.quiet("peer:2181", sessionTimeout: .seconds(1))) { () -> any Transport in
                guard opened.current != nil else { return ScriptedTransport(opened, timeout: .seconds(1)) }
                others.add()
                let number = others.value
                return ServingTransport(number: Int64(number), disconnects: number <= rejections) {
                    opened.current.map(onResponse)
                }
            }
        }
        let transport = await opened.value()
        transport.connect()
        transport.respond()
        let client = try await connecting.value
        try await body(client, transport, others)
        await client.close()
    }

    @Test func rejectedSessionIsReplaced() async throws {
        try await Self.withRejectedSession { client, transport, others in
            let states = client.states
            let start = ContinuousClock.now
            transport.breakConnection()
            _ = await first(of: states) { $0 == .expired }
            _ = await first(of: states) { $0 == .connected }
            // The client needs time to start a temporary session, compare the two sessions and replace the old one.
            #expect(ContinuousClock.now - start >= .milliseconds(1500))
            #expect(others.value == 2)
            #expect(client.sessionID == 1002)
            let root = try await client.exists(.root)
            #expect(root != nil)
        }
    }

    /// Models a server that restarts without its data, is stopped again, and is then restored from an even older
    /// backup.
    @Test func clientRecoversWhenProbeSessionsAreAlsoRejected() async throws {
        try await Self.withRejectedSession(rejections: 2) { client, transport, others in
            let states = client.states
            transport.breakConnection()
            _ = await first(of: states) { $0 == .expired }
            _ = await first(of: states) { $0 == .connected }
            #expect(others.value == 4)
        }
    }

    @Test func sessionThatReconnectsDuringProbeIsKept() async throws {
        // The server accepts the original session again after it has responded to the temporary session.
        let reconnect: @Sendable (ScriptedTransport) -> Void = { $0.connect() }
        try await Self.withRejectedSession(onResponse: reconnect) { client, transport, others in
            let states = client.states
            transport.breakConnection()
            _ = await first(of: states) { $0 == .suspended }
            _ = await first(of: states) { $0 == .connected }
            let hasWaited = Promise<Void>()
            TimerThread.shared.schedule(at: .now + .seconds(2)) { hasWaited.resolve(()) }
            await hasWaited.value()
            #expect(client.sessionID == ScriptedTransport.sessionID)
            #expect(others.value == 1)
        }
    }
}

/// Connects immediately and responds to every request. If `disconnects` is set, it disconnects permanently after the
/// first response.
private final class ServingTransport: Transport {
    private let number: Int64
    private let disconnects: Bool
    private let onResponse: @Sendable () -> Void
    private let session = Locked<Session?>(nil)

    init(number: Int64, disconnects: Bool, onResponse: @escaping @Sendable () -> Void) {
        (self.number, self.disconnects, self.onResponse) = (number, disconnects, onResponse)
    }

    func open(timeout: Duration, for session: Session) throws(ZooKeeperError) {
        self.session.withLock { $0 = session }
        DetachedThread.start("serving") { [number] in
            session.connectionChanged(.connected(sessionID: 1000 + number, timeout: timeout, server: nil))
        }
    }

    func submit(_ request: Request, _ id: RequestID) -> TransportError? {
        let session = session.withLock(\.self)
        DetachedThread.start("serving") { [onResponse, disconnects] in
            session?.complete(id, .success(.stat(Stat())))
            onResponse()
            if disconnects { session?.connectionChanged(.disconnected) }
        }
        return nil
    }

    func close() { session.withLock { $0 = nil } }
}

/// A transport whose connections and responses are controlled by the test.
private final class ScriptedTransport: Transport {
    static let sessionID: Int64 = 7

    private struct State {
        var session: Session?
        var requests: [RequestID] = []
        var isConnected = false
        var wasConnectedAtClose: Bool?
    }

    private let state = Locked(State())
    private let opened: Promise<ScriptedTransport>
    private let timeout: Duration

    /// - Parameter opened: Resolved with the first transport that is opened.
    init(_ opened: Promise<ScriptedTransport>, timeout: Duration = .seconds(10)) {
        (self.opened, self.timeout) = (opened, timeout)
    }

    var session: Session? { state.withLock(\.session) }
    /// Whether the transport was connected when it was closed, or `nil` if it is still open.
    var wasConnectedAtClose: Bool? { state.withLock(\.wasConnectedAtClose) }

    func open(timeout: Duration, for session: Session) throws(ZooKeeperError) {
        state.withLock { $0.session = session }
        opened.resolve(self)
    }

    func submit(_ request: Request, _ id: RequestID) -> TransportError? {
        state.withLock { $0.requests.append(id) }
        return nil
    }

    func close() {
        state.withLock { $0.wasConnectedAtClose = $0.isConnected }
    }

    func connect() {
        state.withLock { $0.isConnected = true }
        session?.connectionChanged(.connected(sessionID: Self.sessionID, timeout: timeout, server: nil))
    }

    func breakConnection() {
        state.withLock { $0.isConnected = false }
        session?.connectionChanged(.disconnected)
        finish(.failure(TransportError(code: .connectionLost, mayBeExecuted: true)))
    }

    func respond() { finish(.success(.stat(Stat()))) }

    private func finish(_ result: Result<Reply, TransportError>) {
        let (session, requests) = state.withLock { state in
            defer { state.requests = [] }
            return (state.session, state.requests)
        }
        for request in requests { session?.complete(request, result) }
    }
}
