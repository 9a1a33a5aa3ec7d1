#if NIOTransport
import Locking
import NIOCore

/// Performs the I/O of one ``NIOTransport``: it opens connections as the ``ReconnectPolicy`` decides, moves bytes to and
/// from the ``ProtocolMachine``, and delivers the machine's events. Use it only on the event loop.
final class ConnectionDriver {
    /// How long to wait for a server to confirm the close request.
    static let closeTimeout = Duration.milliseconds(2500)

    private let transport: NIOTransport
    private let session: Session
    private let workers = HandshakeWorkers()
    /// Spreads the clients over the host names that share an address.
    private let firstTurn = Int.random(in: 0..<1 << 30)
    private var attempt: ConnectionAttempt?
    private var isConnected = false
    /// Starts the next attempt, checks on the current one or on the connection, or ends the wait for a close.
    private let timer: LoopTimer
    /// Set once the transport is closing.
    private var onClosed: (() -> Void)?
    /// These are exchanged with the machine's, so that neither is allocated for each packet.
    private var events: [ProtocolMachine.Event] = []
    private var outgoing = OutgoingPackets()
    private var isDelivering = false

    init(_ transport: NIOTransport, _ session: Session) {
        (self.transport, self.session, timer) = (transport, session, LoopTimer(on: transport.loop))
    }

    // MARK: Connecting

    /// Starts an attempt, unless there is one or the transport must stay disconnected.
    func connectIfIdle() {
        guard attempt == nil else { return }
        let next = transport.state.withLock { state in
            let mayConnect = state.suspensionCount == 0 && !state.isClosed && state.machine.phase != .ended
            return mayConnect ? state.policy.beginAttempt(at: .now) : nil
        }
        guard let (address, turn) = next else { return }
        let routes = transport.routes(to: address)
        let (route, host) = routes[(firstTurn + turn) % routes.count]
        let attempt = ConnectionAttempt(to: address, route: route, host: host, of: transport, workers: workers) {
            [self] in handle($0)
        }
        self.attempt = attempt
        checkAttempt()
        if self.attempt === attempt { attempt.start() }
    }

    /// Abandons the current attempt or connection, and starts the next attempt if the transport may connect.
    func reconnect() {
        transport.state.withLock { $0.policy.recordDisconnection() }
        disconnect()
        connectIfIdle()
    }

    private var servers: [ServerRoute] { transport.hosts.flatMap(transport.routes).map(\.route) }

    private func checkAttempt() {
        let serverCount = servers.count
        let delay = transport.state.withLock {
            $0.policy.checkAttempt(at: .now, serverCount: serverCount, sessionTimeout: $0.machine.timeout)
        }
        guard let delay else { return fail(.timedOut) }
        timer.set(after: delay, checkAttempt)
    }

    private func handle(_ event: ConnectionAttempt.Event) {
        switch event {
        case .progress: transport.state.withLock { $0.policy.recordProgress(at: .now) }
        case .opened(let saslToken):
            transport.state.withLock { $0.machine.beginHandshake(saslToken: saslToken) }
            flush()
        case .received(let bytes): receive(bytes)
        case .saslResponse(let token):
            transport.state.withLock { $0.machine.continueAuthentication(with: token) }
            flush()
            deliverEvents()
        case .failed(let failure): fail(failure)
        }
    }

    private func didConnect() {
        isConnected = true
        attempt?.recordSuccess()
        transport.state.withLock { $0.policy.recordConnection() }
        applyUserTimeout()
    }

    /// Makes the kernel close the connection if the server's machine does not acknowledge data within 1/8 of the session
    /// timeout. Waiting for two thirds would lose the locks even though another server is available.
    func applyUserTimeout() {
        guard isConnected else { return }
        let timeout = transport.state.withLock(\.machine.timeout)
        attempt?.connection?.setUserTimeout(servers.count > 1 ? timeout / 8 : .zero)
    }

    private func checkLiveness() {
        switch transport.state.withLock({ $0.machine.checkLiveness(at: .now) }) {
        case .serverIsSilent: fail(.timedOut)
        case .checkAgain(let delay):
            timer.set(after: delay, checkLiveness)
            flush()
        }
    }

    // MARK: Moving bytes

    func flush() {
        let hasPackets = transport.state.withLock { state in
            state.isFlushScheduled = false
            guard !state.machine.outgoing.isEmpty else { return false }
            state.machine.lastSend = .now
            swap(&state.machine.outgoing, &outgoing)
            return true
        }
        guard hasPackets else { return }
        // Writing can fail the connection, and so call this driver again.
        var packets = OutgoingPackets()
        swap(&packets, &outgoing)
        attempt?.connection?.send(&packets)
        if packets.isEmpty { swap(&packets, &outgoing) }
    }

    private func receive(_ bytes: ByteBuffer) {
        let (failure, hasPackets) = transport.state.withLock { state -> (ConnectionFailure?, Bool) in
            let now = Uptime.now
            if state.machine.phase == .authenticating { state.policy.recordProgress(at: now) }
            do throws(ConnectionFailure) {
                try state.machine.receive(bytes, at: now)
                return (nil, !state.machine.outgoing.isEmpty && !state.isFlushScheduled)
            } catch {
                return (error, false)
            }
        }
        let receiver = attempt
        deliverEvents()
        guard attempt === receiver else { return }
        if let failure { fail(failure) } else if hasPackets { flush() }
    }

    private func deliverEvents() {
        // An event can end the connection, whose further events must follow those that are being delivered.
        guard !isDelivering else { return }
        isDelivering = true
        defer { isDelivering = false }
        var batch: [ProtocolMachine.Event] = []
        swap(&batch, &events)
        while true {
            transport.state.withLock { swap(&$0.machine.events, &batch) }
            if batch.isEmpty { break }
            for event in batch { deliver(event) }
            // A lost connection can produce a very large number of events. Free their storage in that case.
            batch.removeAll(keepingCapacity: batch.count <= 256)
        }
        swap(&batch, &events)
    }

    private func deliver(_ event: ProtocolMachine.Event) {
        switch event {
        case .completed(let id, let result): session.complete(id, result)
        case .fired(let id, let kind): session.fired(id, kind)
        case .connected(let id, let timeout):
            guard let server = attempt?.route.address else { return }
            didConnect()
            session.connectionChanged(.connected(sessionID: id, timeout: timeout, server: server))
            // This can fail the connection, whose loss must be reported second.
            if onClosed == nil { checkLiveness() }
        case .disconnected: session.connectionChanged(.disconnected)
        case .expired: end(reporting: .expired)
        case .authenticationFailed: end(reporting: .authenticationFailed)
        case .saslChallenge(let challenge): attempt?.respond(to: challenge)
        case .saslRejected: attempt?.explainSASLRejection()
        case .closed: disconnect()
        }
    }

    // MARK: Disconnecting

    /// Ends the current attempt or connection, and schedules the next attempt.
    private func fail(_ failure: ConnectionFailure) {
        guard let route = attempt?.route else { return }
        guard !isConnected, onClosed == nil else {
            transport.state.withLock { $0.policy.recordDisconnection() }
            disconnect()
            // The session may suspend the connection when it learns of the loss.
            return timer.set(after: .milliseconds(1), connectIfIdle)
        }
        let servers = servers + (transport.security?.lookups.pendingNames ?? []).map { ServerRoute(name: $0) }
        let decision = transport.state.withLock { state in
            let decision = state.policy.recordFailure(
                failure.on(route), renewedSession: state.machine.phase == .authenticating, at: .now, servers: servers,
                sessionTimeout: state.machine.timeout)
            if case .endSession = decision { _ = state.machine.close() }
            return decision
        }
        disconnect()
        switch decision {
        case .retry(let delay): timer.set(after: delay, connectIfIdle)
        case .endSession(let code): session.end(code)
        }
    }

    private func end(reporting change: Session.ConnectionChange) {
        session.connectionChanged(change)
        disconnect()
    }

    private func disconnect() {
        timer.cancel()
        attempt.take()?.cancel()
        isConnected = false
        transport.state.withLock { $0.machine.connectionLost() }
        deliverEvents()
        onClosed.take()?()
    }

    /// Closes the session on the server if there is a connection, and then stops all work.
    func close(then onClosed: @escaping () -> Void) {
        self.onClosed = onClosed
        guard transport.state.withLock({ $0.machine.close() }) else { return disconnect() }
        timer.set(after: Self.closeTimeout, disconnect)
        flush()
    }
}
#endif
