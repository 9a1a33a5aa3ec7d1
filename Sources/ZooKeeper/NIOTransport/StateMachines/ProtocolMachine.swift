#if NIOTransport
import NIOCore

/// The client's side of ZooKeeper's protocol for one session, across all of its connections. It is a pure value, with no
/// clock or I/O.
///
/// The driver passes in requests and received bytes. It then writes ``outgoing`` to the connection, and handles
/// ``events`` in order.
struct ProtocolMachine: Sendable {
    enum Phase: Sendable {
        case disconnected
        /// The server may have received the connect request, and so may have renewed the session.
        case handshaking
        /// The server has accepted the session, but SASL has not succeeded yet.
        case authenticating
        case connected
        case closing
        /// The session has expired, was rejected or is closed. No further connection is opened.
        case ended
    }

    enum Event: Equatable, Sendable {
        case completed(RequestID, Result<Reply, TransportError>)
        case fired(WatchID, WatchEvent.Kind)
        case connected(sessionID: Int64, timeout: Duration)
        case disconnected
        case expired
        case authenticationFailed
        /// Call ``ProtocolMachine/continueAuthentication(with:)`` with the next token.
        case saslChallenge([UInt8])
        case saslRejected
        /// The server has confirmed the close request.
        case closed
    }

    enum Liveness: Equatable {
        case checkAgain(after: Duration)
        case serverIsSilent
    }

    let chroot: Chroot
    var phase = Phase.disconnected
    var identity: SessionIdentity?
    /// The requested session timeout before the first connection, and the negotiated one afterwards.
    var timeout = Duration.zero
    /// The latest transaction that a response has shown. A server that is further behind rejects the session.
    var lastZxid: Int64 = 0
    var watches = WatchRegistry()
    var outgoing = OutgoingPackets()
    var events: [Event] = []

    var frames = FrameDecoder()
    /// The requests in flight. A server responds to them in order.
    var pending = CircularBuffer<PendingRequest>()
    var sendOrder = SendOrder()
    /// The credentials that a server has accepted, which each new connection presents again.
    var accepted: [Credential] = []
    /// The credentials without a response. A submitted one has an ID, and stays here until some server has responded.
    var presented: [(credential: Credential, id: RequestID?)] = []
    /// The first token of this connection's SASL exchange, if it has one.
    var saslToken: [UInt8]?
    var lastXID: Int32 = 0
    var lastSend = Uptime.origin
    var lastReceive = Uptime.origin

    init(chroot: Chroot, identity: SessionIdentity?) {
        self.chroot = chroot
        self.identity = identity
    }

    // MARK: Connections

    /// Starts the handshake on a new connection.
    mutating func beginHandshake(saslToken: [UInt8]? = nil) {
        guard phase == .disconnected else { return }
        phase = .handshaking
        self.saslToken = saslToken
        outgoing.append { $0.writeConnectRequest(identity: identity, timeout: timeout, lastZxid: lastZxid) }
    }

    /// Sends the next SASL token, or completes the connection if there is none.
    mutating func continueAuthentication(with token: [UInt8]?) {
        guard phase == .authenticating else { return }
        guard let token else { return completeConnection() }
        outgoing.append { $0.writePacket(xid: ReservedXID.sasl, .sasl) { $0.writeField(token) } }
    }

    /// Presents the credentials, and then restores the watches, which the server may check against them.
    mutating func completeConnection() {
        phase = .connected
        presented = accepted.map { ($0, nil) } + presented
        for (credential, _) in presented { write(.authenticate(credential), xid: ReservedXID.auth) }
        for batch in watches.batches(prefixLength: chroot.length) {
            outgoing.append { $0.writeSetWatches(batch, since: lastZxid, in: chroot) }
        }
        events.append(.connected(sessionID: identity?.id ?? 0, timeout: timeout))
    }

    /// Discards everything that belongs to the current connection, and fails its requests.
    mutating func connectionLost() {
        if phase == .connected { events.append(.disconnected) }
        let isFinal = phase == .closing || phase == .ended
        phase = isFinal ? .ended : .disconnected
        frames = FrameDecoder()
        outgoing = OutgoingPackets()
        for request in pending {
            events.append(.completed(request.id, .failure(.lostInFlight)))
        }
        pending = CircularBuffer()
        // Credentials without a response wait for the next connection. Those without an ID only repeat one that a
        // server has accepted, and that connection adds them again by itself.
        presented.removeAll { $0.id == nil }
        // These requests are still waiting for earlier ones to complete, so no server has seen them.
        for (request, id) in sendOrder.removeAll() {
            // The session submits a credential only once, so keep it for the next connection instead of failing it.
            if case .authenticate(let credential) = request {
                presented.append((credential, id))
            } else {
                events.append(.completed(id, .failure(.lostBeforeSending)))
            }
        }
        // The next connection starts with these credentials, and later requests must wait for their responses.
        if !presented.isEmpty { sendOrder.recordCredentialInFlight() }
    }

    /// Sends a ping after a third of the session timeout without a request, and gives the server two thirds to respond.
    mutating func checkLiveness(at now: Uptime) -> Liveness {
        let silenceLimit = timeout * 2 / 3
        let pingInterval = timeout / 3
        guard now - lastReceive < silenceLimit else { return .serverIsSilent }
        if now - lastSend >= pingInterval {
            if phase == .connected { outgoing.append { $0.writePacket(xid: ReservedXID.ping, .ping) } }
            // Advance this even without a ping, or the next check would be due immediately.
            lastSend = now
        }
        return .checkAgain(after: min(lastReceive + silenceLimit, lastSend + pingInterval) - now)
    }

    /// Ends the session, and returns whether a close request is being sent. The server executes it after all others.
    mutating func close() -> Bool {
        guard phase == .connected else {
            phase = .ended
            return false
        }
        phase = .closing
        let xid = nextXID()
        outgoing.append { $0.writePacket(xid: xid, .closeSession) }
        return true
    }

    // MARK: Requests

    /// - Returns: The reason why the request was rejected, or `nil` if an event will complete it.
    mutating func submit(_ request: Request, _ id: RequestID) -> TransportError? {
        switch phase {
        case .connected:
            if sendOrder.admit(request, id, pendingCount: pendingCount) { send(request, id) }
            return nil
        case .disconnected, .handshaking, .authenticating:
            return .lostBeforeSending
        case .closing, .ended: return TransportError(code: .closed, mayBeExecuted: false)
        }
    }

    /// Sends the requests that were held back until earlier ones had completed.
    mutating func sendQueuedRequests() {
        while phase == .connected, let (request, id) = sendOrder.next(pendingCount: pendingCount) { send(request, id) }
    }

    private var pendingCount: Int { pending.count + presented.count }

    private mutating func send(_ request: Request, _ id: RequestID) {
        if case .authenticate(let credential) = request {
            presented.append((credential, id))
            return write(request, xid: ReservedXID.auth)
        }
        let xid = nextXID()
        pending.append(PendingRequest(request, xid: xid, id: id))
        write(request, xid: xid)
    }

    private mutating func write(_ request: Request, xid: Int32) {
        outgoing.append { [chroot] in $0.writeRequest(request, xid: xid, in: chroot) }
    }

    private mutating func nextXID() -> Int32 {
        lastXID = lastXID == .max ? 1 : lastXID + 1
        return lastXID
    }
}
#endif
