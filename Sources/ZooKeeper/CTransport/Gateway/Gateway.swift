#if canImport(Glibc) && (CTransport || !NIOTransport)
import Glibc
import _ZooKeeperMutex

/// Adds TLS and SASL to the connections of one C handle, which supports neither.
///
/// The C client gets one end of a socket pair instead of the server's socket. A ``SessionHandshake`` then runs on a
/// dedicated thread, because files, servers and the KDC can all be slow. Afterwards, a ``Relay`` copies the bytes.
final class Gateway: Sendable {
    /// One session's security settings, with the libraries that they need.
    struct Security: Sendable {
        var tls: TLSConnector?
        var sasl: SASLAuthenticator?
    }

    private let security: Security
    private let workers = HandshakeWorkers()
    private let checkers = HandshakeWorkers()

    init(_ security: Security) { self.security = security }

    var usesTLS: Bool { security.tls != nil }

    func checkSettings(for target: ServerTarget, of transport: CClientTransport) {
        transport.checkSettings(for: target, on: checkers) { [security] () throws(ConnectionFailure) in
            if let tls = security.tls { _ = try TLSEngine(tls, host: target.host) }
            _ = try security.sasl?.makeExchange(host: target.host)
        }
    }

    /// Starts the handshakes on a socket that is connected to the server, and returns the socket for the C client.
    func open(_ attempt: ConnectionPolicy.Attempt, over serverSocket: StreamSocket, for transport: CClientTransport)
        throws(ConnectionFailure) -> StreamSocket
    {
        // The C client gets one end of the pair, and the gateway keeps the other.
        let (lent, clientSocket) = try StreamSocket.pair()
        SocketOptions.setTCPOption(TCP_NODELAY, to: 1, on: serverSocket.descriptor)
        let isStarted = workers.submit { [self, weak transport] in
            guard let transport, !clientSocket.isClosedByPeer else { return }
            do throws(ConnectionFailure) {
                try run(attempt, serverSocket, clientSocket, transport)
            } catch {
                // Record the cause first, because the C client sees only that its socket is closed.
                transport.updatePolicy { $0.recordFailure(attempt, error, at: .now) }
                serverSocket.shutDown()
                clientSocket.shutDown()
            }
        }
        // Report a shortage of threads with the error number of `pthread_create`.
        guard isStarted else { throw ConnectionFailure(number: EAGAIN) }
        return lent
    }

    /// Performs the handshakes, and starts the relay that copies the bytes between the server and the C client.
    private func run(
        _ attempt: ConnectionPolicy.Attempt, _ serverSocket: StreamSocket, _ clientSocket: StreamSocket,
        _ transport: CClientTransport
    ) throws(ConnectionFailure) {
        let handshake = SessionHandshake(
            security: security, host: attempt.target.host, serverSocket: serverSocket, clientSocket: clientSocket,
            deadline: .now + transport.withPolicy { $0.sessionTimeout },
            onProgress: { stage in transport.withPolicy { $0.recordProgress(attempt, stage: stage, at: .now) } })
        handshake.onProgress(.negotiating)
        // The gate limits the concurrent handshakes with each server. While this one waits, each success of another
        // counts as its progress, which postpones its timeout.
        let sameStage: ConnectionPolicy.Stage? = nil
        let (channel, response) = try HandshakeGate.shared.pass(
            to: attempt.target.route, whileOpen: clientSocket, onProgress: { handshake.onProgress(sameStage) },
            handshake.run)
        let relay = Relay(server: channel, client: clientSocket, response: response) { [weak transport] in
            transport?.updatePolicy { $0.recordFailure(attempt, .timedOut, at: .now) }
        }
        try relay.start()
    }
}

extension Gateway.Security {
    /// Loads the libraries that the settings need. Returns `nil` if the connection is not secured.
    ///
    /// - Throws: ``ZooKeeperError/Code/libraryMissing``.
    init?(tls: TLS?, sasl: SASL?) throws(ZooKeeperError) {
        guard tls != nil || sasl != nil else { return nil }
        let client = try CClient.opened()
        // The gateway is tested only with the single-threaded build.
        guard !client.isThreaded else {
            throw ZooKeeperError(
                .libraryMissing, operation: "connect",
                detail: "TLS and SASL need the single-threaded build of ZooKeeper's C client, but \(client.library) is "
                    + "in use. Install it: apt install libzookeeper-st2")
        }
        self.init(tls: try tls.map(TLSConnector.init), sasl: try sasl.map(SASLAuthenticator.init))
    }
}
#endif
