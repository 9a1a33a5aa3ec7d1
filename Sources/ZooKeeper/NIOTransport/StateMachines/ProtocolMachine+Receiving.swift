#if NIOTransport
import NIOCore

extension ProtocolMachine {
    /// Handles bytes from the server. After a failure, close the connection and call ``connectionLost()``.
    mutating func receive(_ bytes: ByteBuffer, at now: Uptime) throws(ConnectionFailure) {
        guard phase != .disconnected, phase != .ended else { return }
        lastReceive = now
        frames.append(bytes)
        do {
            while phase != .ended, let frame = try frames.next(lengths: expectedLengths) {
                switch frame {
                case .packet(var packet) where phase == .handshaking: try handle(try packet.readConnectResponse())
                case .packet(var packet): try handle(try packet.readResponseHeader(), &packet)
                case .oversized(var packet, let length): try reject(try packet.readResponseHeader(), length: length)
                }
            }
        } catch {
            guard phase == .handshaking else { throw .malformedResponse }
            // A TLS record may come from ZooKeeper's secure port, so it does not show that this is another service. The
            // client finds out separately whether the port requires TLS.
            throw frames.startsWithTLSRecord ? .closed : .notZooKeeper
        }
        sendQueuedRequests()
    }

    private var expectedLengths: ClosedRange<Int> {
        switch phase {
        case .handshaking: ConnectResponse.lengths
        case .authenticating: ResponseHeader.length...65_536
        case .disconnected, .connected, .closing, .ended: ResponseHeader.length...Int(Int32.max)
        }
    }

    private mutating func handle(_ response: ConnectResponse) throws(MalformedPacket) {
        // The client never accepts a read-only connection, so no server would offer one.
        guard !response.isReadOnly else { throw MalformedPacket() }
        // A server reports an expired session with a timeout of zero. Another ID also means that ours was not resumed.
        if let identity, response.timeout <= .zero || response.identity.id != identity.id {
            phase = .ended
            return events.append(.expired)
        }
        guard response.timeout > .zero else { throw MalformedPacket() }
        identity = response.identity
        timeout = response.timeout
        phase = .authenticating
        continueAuthentication(with: saslToken.take())
    }

    private mutating func handle(_ header: ResponseHeader, _ body: inout ByteBuffer) throws(MalformedPacket) {
        if phase == .authenticating {
            guard header.status == 0 else { return events.append(.saslRejected) }
            return events.append(.saslChallenge(body.readableBytes == 0 ? [] : try body.readData()))
        }
        switch header.xid {
        case ReservedXID.notification:
            let (kind, path) = try body.readWatchEvent(in: chroot)
            watches.fire(kind, at: path) { events.append(.fired($0, kind)) }
        // Responses with a reserved xid must not advance `lastZxid`, as those in the default case do. If the connection
        // were lost before the remaining watches are restored, the next server would not report their earlier changes.
        case ReservedXID.ping: break
        // Only a new connection can try again, for example after the server has throttled the request.
        case ReservedXID.setWatches: if header.status != 0 { throw MalformedPacket() }
        case ReservedXID.auth: try handleAuthentication(status: header.status)
        // This confirms the close request, which is the last request of a session.
        case lastXID where phase == .closing:
            phase = .ended
            events.append(.closed)
        default:
            // Keep the request until its response is decoded, so that a malformed one fails it with the connection.
            guard let request = pending.first, request.xid == header.xid else { throw MalformedPacket() }
            let result =
                header.status == 0
                ? try body.readReply(to: request, in: chroot) : .failure(TransportError(status: header.status))
            if let watch = request.watch { watches.recordResponse(watch, status: header.status) }
            if let (path, type) = request.removal, header.status == 0 { watches.removeAll(at: path, of: type) }
            completeFirstRequest(header, result)
        }
    }

    /// Fails one request instead of the connection, which would fail again whenever the request was retried.
    private mutating func reject(_ header: ResponseHeader, length: Int) throws(MalformedPacket) {
        guard pending.first?.xid == header.xid else { throw MalformedPacket() }
        let detail =
            "the response is \(length) bytes, which exceeds the limit of \(FrameDecoder.maximumLength) bytes: "
            + "spread the children over several znodes"
        completeFirstRequest(header, .failure(TransportError(code: .dataTooLarge, mayBeExecuted: true, detail: detail)))
    }

    private mutating func completeFirstRequest(_ header: ResponseHeader, _ result: Result<Reply, TransportError>) {
        lastZxid = max(lastZxid, header.zxid)
        events.append(.completed(pending.removeFirst().id, result))
    }

    /// Handles the response to the oldest credential in flight. That credential has an ID if a caller waits for the
    /// result, and none if it was accepted earlier and is only presented again on this connection.
    private mutating func handleAuthentication(status: Int32) throws(MalformedPacket) {
        guard !presented.isEmpty else { throw MalformedPacket() }
        let (credential, id) = presented.removeFirst()
        if let id {
            events.append(.completed(id, status == 0 ? .success(.done) : .failure(TransportError(status: status))))
        }
        guard status == 0 else {
            phase = .ended
            return events.append(.authenticationFailed)
        }
        if id != nil, !accepted.contains(credential) { accepted.append(credential) }
    }
}

extension ConnectionFailure {
    static let notZooKeeper = Self(
        code: .notZooKeeper, explanation: "the service there does not speak ZooKeeper's protocol; check the port")
    static let malformedResponse = Self(
        explanation: "a response does not follow ZooKeeper's protocol; check any proxy in front of the server")
}
#endif
