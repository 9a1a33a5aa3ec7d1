#if NIOTransport
import NIOCore
import _ZooKeeperMutex

/// Performs the I/O of one ``NIOTransport``: it opens connections as the ``ConnectionPolicy`` decides, moves bytes to and
/// from the ``ProtocolMachine``, and delivers the machine's events. Use it only on the event loop.
final class ConnectionDriver {
    /// How long to wait for a server to confirm the close request.
    static let closeTimeout = Duration.milliseconds(2500)

    private let transport: NIOTransport
    private let session: Session
    private let workers = HandshakeWorkers()
    private let checkers = HandshakeWorkers()
    /// The attempts whose TCP connections are opening.
    private var dials: [ConnectionPolicy.Attempt: ConnectionAttempt] = [:]
    /// The attempt that is performing its handshakes or has connected.
    private var attempt: ConnectionAttempt?
    private var handshakeStart = Uptime.origin
    private let policyTimer: LoopTimer
    private var isRunningPolicy = false
    /// Checks on the connection, or ends the wait for a close.
    private let timer: LoopTimer
    /// Set once the transport is closing.
    private var onClosed: (() -> Void)?
    /// These are exchanged with the machine's, so that neither is allocated for each packet.
    private var spareEvents: [ProtocolMachine.Event] = []
    private var outgoing = OutgoingPackets()
    private var isDelivering = false

    private var isClosing: Bool { onClosed != nil }

    init(_ transport: NIOTransport, _ session: Session) {
        self.transport = transport
        self.session = session
        timer = LoopTimer(on: transport.loop)
        policyTimer = LoopTimer(on: transport.loop)
    }

    // MARK: Connecting

    /// Performs the actions of the policy that decides when to connect to which server. Several TCP connections can
    /// race in `dials`, but only one at a time performs its handshakes, and thereby becomes the current `attempt`.
    func runPolicy() {
        // An action can fail immediately, and so call this method again.
        guard !isRunningPolicy else { return }
        isRunningPolicy = true
        defer { isRunningPolicy = false }
        policyTimer.cancel()
        while transport.state.withLock({ !$0.isClosed && $0.machine.phase != .ended }) {
            switch transport.withPolicy({ $0.nextAction(at: .now) }) {
            case .dial(let id):
                let attempt = ConnectionAttempt(id, of: transport, workers: workers) { [self] in handle($0, of: id) }
                dials[id] = attempt
                attempt.dial()
            case .handshake(let id):
                attempt = dials.removeValue(forKey: id)
                attempt?.startHandshake()
            case .close(let id):
                if attempt?.id == id {
                    disconnect()
                } else {
                    dials.removeValue(forKey: id)?.cancel()
                }
            case .setUserTimeout(let limit): attempt?.connection?.setUserTimeout(limit)
            case .checkSettings(let target): checkSettings(for: target)
            case .endSession(let code): session.end(code)
            case .wait(let due):
                if let due { policyTimer.set(after: due - .now, runPolicy) }
                return
            }
        }
    }

    private func checkSettings(for target: ServerTarget) {
        guard let security = transport.security else { return }
        transport.checkSettings(for: target, on: checkers) { () throws(ConnectionFailure) in
            _ = try security.tls?.makeClient(host: target.host)
            _ = try security.sasl?.makeExchange(host: target.host)
        }
    }

    private func handle(_ event: ConnectionAttempt.Event, of id: ConnectionPolicy.Attempt) {
        switch event {
        case .dialed:
            transport.withPolicy { $0.recordDial(id) }
            runPolicy()
        case .progress(let stage): transport.withPolicy { $0.recordProgress(id, stage: stage, at: .now) }
        case .opened(let saslToken):
            handshakeStart = .now
            transport.state.withLock { $0.machine.beginHandshake(saslToken: saslToken) }
            flush()
        case .received(let bytes):
            // The protocol machine handles only the current connection, and not those still waiting for a handshake.
            if attempt?.id.number == id.number { receive(bytes) }
        case .saslResponse(let token):
            transport.state.withLock { $0.machine.continueAuthentication(with: token) }
            flush()
            // Without a token, the exchange is complete, and the machine reports the connection with an event.
            deliverEvents()
        case .failed(let failure): fail(failure, of: id)
        }
    }

    private func didConnect(sessionID: Int64, timeout: Duration) {
        guard let connected = attempt else { return }
        connected.recordSuccess()
        transport.withPolicy { $0.recordConnection(connected.id, timeout: timeout) }
        runPolicy()
        session.recordHandshake(startedAt: handshakeStart)
        session.connectionChanged(
            .connected(sessionID: sessionID, timeout: timeout, server: connected.id.target.route.address))
        // The check comes last because it can fail the connection, whose loss must be reported after its start.
        if !isClosing, attempt === connected { checkLiveness() }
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

    /// Writes the machine's outgoing packets. The buffers are swapped instead of copied, so that their memory is
    /// reused.
    func flush() {
        let hasPackets = transport.state.withLock { state in
            state.isFlushScheduled = false
            guard !state.machine.outgoing.isEmpty else { return false }
            state.machine.lastSend = .now
            swap(&state.machine.outgoing, &outgoing)
            return true
        }
        guard hasPackets else { return }
        // Writing can fail the connection, and so call this driver again. Write from a local buffer, so that such a
        // call can still access `outgoing`.
        var packets = OutgoingPackets()
        swap(&packets, &outgoing)
        attempt?.connection?.send(&packets)
        // Keep the emptied buffer for reuse. If there was no connection, it still has its packets, which are discarded.
        if packets.isEmpty { swap(&packets, &outgoing) }
    }

    /// Passes bytes to the protocol machine, delivers its events, and writes any packets that are now ready to be sent.
    private func receive(_ bytes: ByteBuffer) {
        var isAuthenticating = false
        let (failure, needsFlush) = transport.state.withLock { state -> (ConnectionFailure?, Bool) in
            defer { isAuthenticating = state.machine.phase == .authenticating }
            do throws(ConnectionFailure) {
                try state.machine.receive(bytes, at: .now)
                return (nil, !state.machine.outgoing.isEmpty && !state.isFlushScheduled)
            } catch {
                return (error, false)
            }
        }
        // The server has renewed the session by accepting it, which the policy must know in case SASL fails.
        if isAuthenticating, let id = attempt?.id { handle(.progress(.authenticating), of: id) }
        let receivingAttempt = attempt
        deliverEvents()
        // An event can end the connection, which leaves nothing to fail or to flush.
        guard attempt === receivingAttempt else { return }
        if let failure { fail(failure) } else if needsFlush { flush() }
    }

    /// Delivers the machine's events until it has no more. The arrays are swapped so that their memory is reused.
    private func deliverEvents() {
        // An event can end the connection, whose further events must follow those that are being delivered.
        guard !isDelivering else { return }
        isDelivering = true
        defer { isDelivering = false }
        var batch: [ProtocolMachine.Event] = []
        swap(&batch, &spareEvents)
        while true {
            transport.state.withLock { swap(&$0.machine.events, &batch) }
            if batch.isEmpty { break }
            for event in batch { deliver(event) }
            // A lost connection can produce a very large number of events. Free their storage in that case.
            batch.removeAll(keepingCapacity: batch.count <= 256)
        }
        swap(&batch, &spareEvents)
    }

    private func deliver(_ event: ProtocolMachine.Event) {
        switch event {
        case .completed(let id, let result): session.complete(id, result)
        case .fired(let id, let kind): session.fired(id, kind)
        case .connected(let id, let timeout): didConnect(sessionID: id, timeout: timeout)
        case .disconnected: session.connectionChanged(.disconnected)
        case .expired: end(reporting: .expired)
        case .authenticationFailed: end(reporting: .authenticationFailed)
        case .saslChallenge(let challenge): attempt?.respond(to: challenge)
        case .saslRejected: attempt?.explainSASLRejection()
        case .closed: disconnect()
        }
    }

    // MARK: Disconnecting

    /// Ends an attempt or connection, by default the current one.
    private func fail(_ failure: ConnectionFailure, of id: ConnectionPolicy.Attempt? = nil) {
        guard let id = id ?? attempt?.id else { return }
        // The next attempt starts later, because the session may suspend the connection when it learns of the loss.
        transport.updatePolicy { $0.recordFailure(id, failure, at: .now) }
        if attempt?.id == id { disconnect() }
    }

    private func end(reporting change: Session.ConnectionChange) {
        session.connectionChanged(change)
        disconnect()
    }

    private func disconnect() {
        timer.cancel()
        attempt.take()?.cancel()
        transport.state.withLock { $0.machine.connectionLost() }
        deliverEvents()
        onClosed.take()?()
    }

    /// Closes the session on the server if there is a connection, and then stops all work.
    func close(then onClosed: @escaping () -> Void) {
        self.onClosed = onClosed
        policyTimer.cancel()
        while let dial = dials.popFirst() { dial.value.cancel() }
        guard transport.state.withLock({ $0.machine.close() }) else { return disconnect() }
        timer.set(after: Self.closeTimeout, disconnect)
        flush()
    }
}
#endif
