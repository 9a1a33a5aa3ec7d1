#if NIOTransport
import Locking
import NIOCore

/// Opens one connection, and computes its SASL tokens. Use it only on the event loop.
///
/// Reading files and contacting the KDC can block, so those steps run on a ``HandshakeWorkers`` thread.
final class ConnectionAttempt {
    enum Event {
        /// The server has responded to this handshake, or to one that it waits for.
        case progress
        /// The session's handshake can begin.
        case opened(saslToken: [UInt8]?)
        case received(ByteBuffer)
        /// The token to send, or `nil` if the exchange is complete.
        case saslResponse([UInt8]?)
        case failed(ConnectionFailure)
    }

    /// Lets the worker threads use an exchange in turn.
    private final class SharedExchange: Sendable {
        let exchange = Locked<(any SASLExchange)?>(nil)
    }

    let route: ServerRoute
    private(set) var connection: ServerConnection?
    private let address: String
    /// The name that the server's certificate and Kerberos principal must have.
    private let host: String
    private let transport: NIOTransport
    private let workers: HandshakeWorkers
    private let sasl = SharedExchange()
    /// `nil` once the attempt is cancelled.
    private var onEvent: ((Event) -> Void)?
    private var gateTicket: Int?
    private var isWaitingForWorker = false

    init(
        to address: String, route: ServerRoute, host: String, of transport: NIOTransport, workers: HandshakeWorkers,
        onEvent: @escaping (Event) -> Void
    ) {
        (self.address, self.route, self.host) = (address, route, host)
        (self.transport, self.workers, self.onEvent) = (transport, workers, onEvent)
    }

    func start() {
        guard transport.security != nil else { return connect(tls: nil) }
        gateTicket = HandshakeGate.shared.takeTicket(for: route)
        waitAtGate(knownSuccesses: nil)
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

    private func waitAtGate(knownSuccesses: Int?) {
        guard let gateTicket else { return }
        guard let (ahead, successes) = HandshakeGate.shared.waitingPosition(of: gateTicket, route) else {
            return prepare()
        }
        if successes != knownSuccesses ?? successes { onEvent?(.progress) }
        transport.loop.assumeIsolated().scheduleTask(in: TimeAmount(HandshakeGate.pollingInterval(ahead: ahead))) {
            self.waitAtGate(knownSuccesses: successes)
        }
    }

    private func prepare() {
        runOnWorker { [security = transport.security, host, sasl] () throws(ConnectionFailure) in
            let tls = try security?.tls?.makeClient(host: host)
            try sasl.exchange.withLock { exchange throws(ConnectionFailure) in
                exchange = try security?.sasl?.makeExchange(host: host)
            }
            return tls
        } then: { [self] tls in
            connect(tls: tls)
        }
    }

    private func connect(tls: NIOTLSConnector.Client?) {
        let connection = ServerConnection(tls: tls.map(NIOTLSHandshake.init)) { [self] event in
            switch event {
            case .progress: onEvent?(.progress)
            case .opened: transport.security?.sasl == nil ? onEvent?(.opened(saslToken: nil)) : startSASL()
            case .received(let bytes): onEvent?(.received(bytes))
            case .failed(let failure): onEvent?(.failed(failure))
            }
        }
        self.connection = connection
        connection.connect(to: address, on: transport.loop)
    }

    // MARK: SASL

    /// Obtains the first token before the session's handshake, so that a client without a ticket does not renew its
    /// session.
    private func startSASL() {
        transport.state.withLock { [route] in $0.kdcWait = (route, $0.kdcWait?.start ?? .now) }
        runOnWorker { [sasl, transport] () throws(ConnectionFailure) in
            defer { transport.state.withLock { $0.kdcWait = nil } }
            return try sasl.exchange.withLock { exchange throws(ConnectionFailure) in try exchange?.start() }
        } then: { [self] token in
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
                guard let onEvent else { return }
                onEvent(.progress)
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
