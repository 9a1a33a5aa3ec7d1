#if canImport(Glibc) && (CTransport || !NIOTransport)
import Glibc
import Locking

/// Adds TLS and SASL to the connections of one C handle, which supports neither.
///
/// When the C client starts to connect, the gateway takes its socket and gives it one end of a socket pair instead. A
/// ``SessionHandshake`` then opens the connection on a dedicated thread, because files, servers and the KDC can all be
/// slow. Afterwards, a ``Relay`` copies the bytes. The gateway never reconnects by itself, so the C client sees every
/// failure as a lost connection.
final class Gateway: Sendable {
    /// One session's security settings, with the libraries that they need.
    struct Security: Sendable {
        var tls: TLSConnector?
        var sasl: SASLAuthenticator?
        var lookups: HostLookups
    }

    private struct Attempt {
        var number = 0
        var route = ServerRoute()
        var stage = SessionHandshake.Stage.connecting
        var lastProgress = Uptime.now
        weak var outer: StreamSocket?
    }

    private struct State {
        var attempt = Attempt()
        var policy = HandshakePolicy()
        /// How many attempts each address has had, counted from a random number to spread clients over its names.
        var turns: [String: Int] = [:]
        var rejection: ZooKeeperError?
    }

    private let security: Security
    private let workers = HandshakeWorkers()
    private let state = Locked(State())

    init(_ security: Security) { self.security = security }

    /// The error with which the gateway has ended the session.
    var rejection: ZooKeeperError? { state.withLock(\.rejection) }
    /// When the current attempt started, or its server last responded to it or to an attempt that it waits for.
    var lastProgress: Uptime { state.withLock(\.attempt.lastProgress) }
    /// The socket that is connected to the current server.
    var outerSocket: StreamSocket? { state.withLock(\.attempt.outer) }

    /// The latest failure for each server since the last successful connection, including that of an attempt which is
    /// still waiting for the KDC.
    var failures: [ServerRoute: ConnectionFailure] {
        state.withLock { state in
            var failures = state.policy.failures
            if state.attempt.stage == .waitingForKDC, .now - state.attempt.lastProgress > .milliseconds(500) {
                failures[state.attempt.route] = ConnectionFailure.silentKDC.on(state.attempt.route)
            }
            return failures
        }
    }

    func routes(to address: String) -> [(route: ServerRoute, host: String)] { security.lookups.routes(to: address) }

    /// Takes over a socket that the C client has started to connect, before it has sent anything.
    ///
    /// - Returns: The server's address, or `nil` after a failure. The caller must then shut the socket down.
    func intercept(_ socket: Int32, for transport: CClientTransport, timeout: Duration) -> String? {
        guard let address = StreamSocket.peer(of: socket) else { return nil }
        let routes = routes(to: address)
        do throws(ConnectionFailure) {
            let (outer, inner) = try StreamSocket.intercept(socket)
            let (route, host, number, connectionCount) = state.withLock { state in
                state.turns[address, default: .random(in: 0..<1 << 30)] += 1
                let (route, host) = routes[state.turns[address, default: 0] % routes.count]
                // Keep the stage, because this attempt may have to wait for earlier ones that are blocked in it.
                state.attempt = Attempt(
                    number: state.attempt.number + 1, route: route, stage: state.attempt.stage, outer: outer)
                return (route, host, state.attempt.number, state.policy.connectionCount)
            }
            let isStarted = workers.submit { [self, weak transport] in
                guard !inner.isClosedByPeer, let (cause, stage) = open(route, host, number, outer, inner, timeout)
                else {
                    return
                }
                let failure = cause.on(route)
                outer.shutDown()
                if let transport, record(failure, in: stage, after: connectionCount, transport) {
                    inner.waitUntilClosedByPeer(atMost: HandshakePolicy.retryDelay)
                }
                inner.shutDown()
            }
            guard isStarted else { throw ConnectionFailure(number: EAGAIN) }
            return route.address
        } catch {
            transport.inbox.failures.expect(error.number)
            return nil
        }
    }

    /// Performs the handshake and starts the relay. Returns `nil` on success, or the failure and its stage.
    private func open(
        _ route: ServerRoute, _ host: String, _ number: Int, _ outer: StreamSocket, _ inner: StreamSocket,
        _ timeout: Duration
    ) -> (ConnectionFailure, SessionHandshake.Stage)? {
        var stage = SessionHandshake.Stage.connecting
        let handshake = SessionHandshake(
            security: security, host: host, outer: outer, inner: inner, deadline: .now + timeout
        ) { [self] next in
            stage = next ?? stage
            state.withLock { [stage] state in
                if state.attempt.number == number { (state.attempt.stage, state.attempt.lastProgress) = (stage, .now) }
            }
        }
        handshake.onProgress(.connecting)
        do {
            let (channel, response) = try HandshakeGate.shared.pass(
                to: route, whileOpen: inner, onProgress: { handshake.onProgress(nil) }, handshake.run)
            state.withLock { $0.policy.recordSuccess() }
            try Relay(server: channel, client: inner, response: response).start()
            return nil
        } catch {
            return (error, stage)
        }
    }

    /// Records a failure, and ends the session if the policy requires it.
    ///
    /// - Parameter connectionCount: The number of successful connections before the attempt started.
    /// - Returns: Whether to delay the next attempt.
    private func record(
        _ failure: ConnectionFailure, in stage: SessionHandshake.Stage, after connectionCount: Int,
        _ transport: CClientTransport
    ) -> Bool {
        guard let session = transport.handle.withLock(\.session) else { return false }
        let (others, timeout) = (transport.inbox.failures.all, session.timeout)
        // The C client's failure applies to all names of an address only if it could not even start to connect.
        let intercepted = state.withLock(\.turns)
        let known = transport.hosts.flatMap { host in
            routes(to: host).map(\.route).filter { route in
                route.name != nil && intercepted[host] != nil || !others.contains { $0.server == route.address }
            }
        }
        let untried = known + security.lookups.pendingNames.map { ServerRoute(name: $0) }
        let (code, isRepeated) = state.withLock { state -> (ZooKeeperError.Code?, Bool) in
            // A slow attempt can fail after a later one has succeeded.
            guard state.policy.connectionCount == connectionCount else { return (nil, false) }
            let isRepeated = state.policy.failures[failure.route]?.explanation != nil
            let code = state.policy.record(
                failure, renewedSession: stage == .authenticating, at: .now, untried: untried, sessionTimeout: timeout)
            if let code, state.rejection == nil {
                let detail = [ConnectionFailure](merging: state.policy.failures, into: others).summary
                state.rejection = ZooKeeperError(code, operation: "connect", detail: detail)
            }
            return (code, isRepeated)
        }
        if let code { session.end(code) }
        // After the session has ended, the delay keeps the C client from renewing it again before it is closed.
        return code != nil || isRepeated && failure.explanation != nil
    }
}

extension [ConnectionFailure] {
    /// Combines a gateway's failures with those of the C client, which sees only a closed socket if the gateway fails.
    init(merging preferred: [ServerRoute: ConnectionFailure], into others: [ConnectionFailure]) {
        let rest = others.filter { other in !preferred.keys.contains { $0.address == other.server } }
        self = (rest + preferred.values).sorted { $0.route < $1.route }
    }
}

extension Gateway.Security {
    /// Loads the libraries that the settings need. Returns `nil` if the connection is not secured.
    ///
    /// - Throws: ``ZooKeeperError/Code/libraryMissing``.
    init?(tls: TLS?, sasl: SASL?, lookups: HostLookups) throws(ZooKeeperError) {
        guard tls != nil || sasl != nil else { return nil }
        let client = try CClient.opened()
        // The multi-threaded build connects and sends on its own thread, before its socket could be replaced.
        guard !client.isThreaded else {
            throw ZooKeeperError(
                .libraryMissing, operation: "connect",
                detail: "TLS and SASL need the single-threaded build of ZooKeeper's C client, but \(client.library) is "
                    + "in use. Install it: apt install libzookeeper-st2")
        }
        self.init(tls: try tls.map(TLSConnector.init), sasl: try sasl.map(SASLAuthenticator.init), lookups: lookups)
    }
}
#endif
