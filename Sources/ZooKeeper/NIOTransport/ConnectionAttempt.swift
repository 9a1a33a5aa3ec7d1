#if NIOTransport
import NIOCore
import _ZooKeeperMutex

/// Opens one connection, and computes its SASL tokens. Use it only on the event loop.
///
/// Reading files and contacting the KDC can block, so those steps run on a ``HandshakeWorkers`` thread.
final class ConnectionAttempt {
    enum Event {
        /// The TCP connection is open, and waits for ``ConnectionAttempt/startHandshake()``.
        case dialed
        /// The stage has changed, or the server has responded to this handshake or to one that it waits for.
        case progress(ConnectionPolicy.Stage?)
        /// The session's handshake can begin.
        case opened(saslToken: [UInt8]?)
        case received(ByteBuffer)
        /// The token to send, or `nil` if the exchange is complete.
        case saslResponse([UInt8]?)
        case failed(ConnectionFailure)

        /// Gives the handshake's next round trip the full time, without changing the stage.
        static var progressWithinStage: Self { .progress(nil) }
    }

    /// Lets the worker threads use an exchange in turn.
    private final class SharedExchange: Sendable {
        let exchange = Locked<(any SASLExchange)?>(nil)
    }

    let id: ConnectionPolicy.Attempt
    private(set) var connection: ServerConnection?
    private let transport: NIOTransport
    private let workers: HandshakeWorkers
    private let sasl = SharedExchange()
    /// `nil` once the attempt is cancelled.
    private var onEvent: ((Event) -> Void)?
    private var gateTicket: Int?
    private var isWaitingForWorker = false
    private var hasStartedTLS = false
    private var isDialing = true
    private var route: ServerRoute { id.target.route }

    init(
        _ id: ConnectionPolicy.Attempt, of transport: NIOTransport, workers: HandshakeWorkers,
        onEvent: @escaping (Event) -> Void
    ) {
        self.id = id
        self.transport = transport
        self.workers = workers
        self.onEvent = onEvent
    }

    func dial() {
        let connection = ServerConnection(tls: nil) { [self] in handle($0) }
        self.connection = connection
        connection.connect(to: id.target.address, on: transport.loop)
    }

    func startHandshake() {
        guard transport.security != nil else { return startSASL() }
        gateTicket = HandshakeGate.shared.takeTicket(for: route)
        waitAtGate(previousSuccesses: nil)
    }

    /// Records that the session is established on this connection.
    func recordSuccess() { leaveGate(hasSucceeded: true) }

    /// Closes the connection. No event follows.
    func cancel() {
        onEvent = nil
        leaveGate(hasSucceeded: false)
        connection.take()?.close()
    }

    private func leaveGate(hasSucceeded: Bool) {
        if let ticket = gateTicket.take() { HandshakeGate.shared.leave(ticket, route, hasSucceeded: hasSucceeded) }
    }

    /// Polls the gate that limits the process's concurrent handshakes with each server, and prepares this handshake once
    /// the gate admits it.
    ///
    /// - Parameter previousSuccesses: The gate's count of successful handshakes at the previous poll, if there was one.
    private func waitAtGate(previousSuccesses: Int?) {
        // A cancelled attempt has left the gate.
        guard let gateTicket else { return }
        guard let (ahead, successes) = HandshakeGate.shared.waitingPosition(of: gateTicket, route) else {
            return prepare()
        }
        // The success of another handshake shows that the server is responding, so report it to postpone the timeout.
        if let previousSuccesses, successes != previousSuccesses { onEvent?(.progressWithinStage) }
        transport.loop.assumeIsolated().scheduleTask(in: TimeAmount(HandshakeGate.pollingInterval(ahead: ahead))) {
            self.waitAtGate(previousSuccesses: successes)
        }
    }

    /// Sets up TLS and SASL on a worker thread, because reading files can block. Then starts TLS, or SASL without it.
    private func prepare() {
        runOnWorker { [security = transport.security, host = id.target.host, sasl] () throws(ConnectionFailure) in
            let tls = try security?.tls?.makeClient(host: host)
            try sasl.exchange.withLock { exchange throws(ConnectionFailure) in
                exchange = try security?.sasl?.makeExchange(host: host)
            }
            return tls
        } then: { [self] tls in
            onEvent?(.progress(.negotiating))
            guard let tls else { return startSASL() }
            hasStartedTLS = true
            connection?.startTLS(NIOTLSHandshake(tls))
        }
    }

    private func handle(_ event: ServerConnection.Event) {
        let awaitsTLS = !hasStartedTLS && transport.security?.tls != nil
        switch event {
        case .progress: onEvent?(.progressWithinStage)
        case .opened where isDialing:
            isDialing = false
            onEvent?(.dialed)
        // The connection reports this event a second time when its TLS handshake is complete.
        case .opened: startSASL()
        // A TLS server never sends first.
        case .received where awaitsTLS:
            onEvent?(.failed(.tls("this port does not use TLS: connect to the server's secureClientPort")))
        case .received(let bytes): onEvent?(.received(bytes))
        case .failed(let failure):
            // A server that closes the connection this early has not responded to TLS, so the failure lists the likely
            // causes of that.
            let isClosedBeforeTLS = awaitsTLS && failure.isClosedByServer
            onEvent?(.failed(isClosedBeforeTLS ? failure.asUnansweredHandshake : failure))
        }
    }

    // MARK: SASL

    /// Obtains the first token before the session's handshake, so that a client without a ticket does not renew its
    /// session.
    private func startSASL() {
        guard transport.security?.sasl != nil else {
            onEvent?(.opened(saslToken: nil))
            return
        }
        onEvent?(.progress(.waitingForKDC))
        runOnWorker { [sasl] () throws(ConnectionFailure) in
            try sasl.exchange.withLock { exchange throws(ConnectionFailure) in try exchange?.start() }
        } then: { [self] token in
            onEvent?(.progress(.negotiating))
            onEvent?(.opened(saslToken: token))
        }
    }

    func respond(to challenge: [UInt8]) {
        runOnWorker { [sasl] () throws(ConnectionFailure) in
            try sasl.exchange.withLock { exchange throws(ConnectionFailure) in
                exchange?.isComplete == true ? nil : try exchange?.respond(to: challenge)
            }
        } then: { [self] token in
            onEvent?(.saslResponse(token))
        }
    }

    /// Fails the attempt now, before the end of the connection hides the cause.
    func explainSASLRejection() {
        guard !isWaitingForWorker else { return failOutOfTurn() }
        onEvent?(.failed(sasl.exchange.withLock { $0?.handleRejection() } ?? .malformedResponse))
    }

    private func failOutOfTurn() { onEvent?(.failed(.malformedResponse)) }

    /// Runs `step` on another thread, and continues on the event loop unless the attempt was cancelled in the meantime.
    private func runOnWorker<Value: Sendable>(
        _ step: @escaping @Sendable () throws(ConnectionFailure) -> Value, then next: @escaping (Value) -> Void
    ) {
        // Each step waits for the previous one, unless the server sends a token that the client has not requested.
        guard !isWaitingForWorker else { return failOutOfTurn() }
        isWaitingForWorker = true
        let loop = transport.loop
        let resume = NIOLoopBound(
            { [self] (result: Result<Value, ConnectionFailure>) in
                isWaitingForWorker = false
                // Cancelling the attempt clears its event handler.
                guard let onEvent else { return }
                onEvent(.progressWithinStage)
                switch result {
                case .success(let value): next(value)
                case .failure(let failure): onEvent(.failed(failure))
                }
            }, eventLoop: loop)
        let isStarted = workers.submit {
            let result = Result(catching: step)
            loop.execute { resume.value(result) }
        }
        if !isStarted { resume.value(.failure(ConnectionFailure(explanation: ZooKeeperError.threadShortage.detail))) }
    }
}
#endif
