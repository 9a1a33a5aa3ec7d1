#if canImport(Glibc) && (CTransport || !NIOTransport)
internal import CZooKeeper
import Glibc
import _ZooKeeperMutex

/// Opens TCP connections as the ``ConnectionPolicy`` decides, and lends them to the C client.
extension CClientTransport: PolicyDrivenTransport {
    /// The connection that the C client is using.
    struct Link {
        let attempt: ConnectionPolicy.Attempt
        /// An instant before the session's handshake.
        let start: Uptime
        let server: StreamSocket
        /// The C client's socket. It differs from `server` if a ``Gateway`` is in between.
        let lent: StreamSocket
        /// Whether the socket has been shut down, and the C client has yet to notice.
        var awaitsDisconnect = false
    }

    func withPolicy<Result: Sendable>(_ body: (inout ConnectionPolicy) -> Result) -> Result {
        policy.withLock { body(&$0) }
    }

    func schedulePolicy() { inbox.alarm.set(to: .now) }

    func firstBytes(from address: String, after request: [UInt8]) -> [UInt8]? {
        ServerQuery.firstBytes(from: address, after: request)
    }

    /// Opens and closes connections as the ``ConnectionPolicy`` decides, until it has to wait. Only the event loop may
    /// call this.
    func runPolicy() {
        let ending = handle.withLock { handle -> (Session?, ZooKeeperError.Code)? in
            // Stop once the session has ended or is closing. After a connection has been shut down, also wait
            // until the C client has noticed that.
            while let pointer = handle.pointer, c.is_unrecoverable(pointer) == 0, !handle.isClosing,
                handle.link?.awaitsDisconnect != true
            {
                switch withPolicy({ $0.nextAction(at: .now) }) {
                case .dial(let attempt): dial(attempt, &handle)
                case .handshake(let attempt): startHandshake(attempt, pointer, &handle)
                case .close(let attempt): close(attempt, &handle)
                case .setUserTimeout(let limit):
                    guard let socket = handle.link?.server.descriptor else { continue }
                    SocketOptions.setUserTimeout(milliseconds: Int32(clamping: limit.milliseconds), on: socket)
                case .checkSettings(let target): gateway?.checkSettings(for: target, of: self)
                case .endSession(let code): return (handle.session, code)
                case .wait(let due):
                    if let due { inbox.alarm.set(to: due) }
                    return nil
                }
            }
            return nil
        }
        if let (session, code) = ending { session?.end(code) }
    }

    private func dial(_ attempt: ConnectionPolicy.Attempt, _ handle: inout Handle) {
        do throws(ConnectionFailure) {
            let socket = try StreamSocket(connectingTo: attempt.target.address)
            try register(socket, of: attempt, handle)
            handle.dials[attempt.number] = (attempt, socket)
        } catch {
            withPolicy { $0.recordFailure(attempt, error, at: .now) }
        }
    }

    /// Handles a readiness event of a socket that is connecting. Events of other sockets are ignored.
    func finishDial(_ number: UInt32, _ handle: inout Handle) {
        guard let (attempt, socket) = handle.dials[number] else { return }
        EventLoop.shared.unregister(socket.descriptor)
        var failure = ConnectionFailure(number: socket.pendingError)
        if failure.isClosedByServer, gateway?.usesTLS == true { failure = failure.asUnansweredHandshake }
        updatePolicy {
            failure.number == 0 ? $0.recordDial(attempt) : $0.recordFailure(attempt, failure, at: .now)
        }
    }

    private func register(_ socket: StreamSocket, of attempt: ConnectionPolicy.Attempt, _ handle: Handle)
        throws(ConnectionFailure)
    {
        let source = EventLoop.Source(transport: handle.loopNumber ?? 0, connection: attempt.number)
        guard EventLoop.shared.register(socket.descriptor, as: source) == .added else {
            throw ConnectionFailure(number: errno)
        }
    }

    /// Lends the connected socket of `attempt` to the C client, which then starts the session's handshake on it.
    ///
    /// With TLS or SASL, the C client instead gets a local socket, whose data the gateway relays to the server.
    private func startHandshake(_ attempt: ConnectionPolicy.Attempt, _ pointer: OpaquePointer, _ handle: inout Handle) {
        guard let server = handle.dials.removeValue(forKey: attempt.number)?.socket else { return }
        do throws(ConnectionFailure) {
            let lent = try gateway?.open(attempt, over: server, for: self) ?? server
            // After a reconnect, the C client (3.8.0) sends one packet with all watches, and queues each credential
            // ahead of any unsent data. If the packet did not fit, a credential would land in the middle of it.
            SocketOptions.growSendBuffer(to: Int32(2 * WatchTable.byteBudget), on: lent.descriptor)
            if !client.isThreaded {
                try register(lent, of: attempt, handle)
                // Hold written data back until `Outbox` flushes it, so that requests made together share a TCP segment.
                SocketOptions.setCorked(true, on: lent.descriptor)
                handle.socket = lent.descriptor
                handle.connection = attempt.number
            }
            handle.link = Link(attempt: attempt, start: .now, server: server, lent: lent)
            // The single-threaded build takes the socket when the event loop reports that it is writable.
            inbox.loan.offer(lent, to: pointer)
        } catch {
            withPolicy { $0.recordFailure(attempt, error, at: .now) }
        }
    }

    private func close(_ attempt: ConnectionPolicy.Attempt, _ handle: inout Handle) {
        handle.dials[attempt.number] = nil
        guard let link = handle.link, link.attempt == attempt else { return }
        handle.link?.awaitsDisconnect = true
        link.lent.shutDown()
        link.server.shutDown()
    }

    /// Passes a connection event from the C client to the policy and the session.
    func report(_ change: Session.ConnectionChange, to session: Session) {
        switch change {
        case .connected(let id, let timeout, _):
            guard let (attempt, start) = handle.withLock({ $0.link.map { ($0.attempt, $0.start) } }) else { return }
            withPolicy { $0.recordConnection(attempt, timeout: timeout) }
            runPolicy()
            session.recordHandshake(startedAt: start)
            session.connectionChanged(.connected(sessionID: id, timeout: timeout, server: attempt.target.route.address))
        case .disconnected:
            let attempt = handle.withLock { handle in
                handle.socket = -1
                return handle.link.take()?.attempt
            }
            let failure = inbox.loan.failure
            if let attempt { updatePolicy { $0.recordFailure(attempt, failure, at: .now) } }
            session.connectionChanged(change)
            failQueuedRequests(of: session)
        case .expired, .authenticationFailed, .readOnly, .other: session.connectionChanged(change)
        }
    }
}
#endif
