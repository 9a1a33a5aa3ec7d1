import Glibc
import NIOCore

/// One proxied connection, with its client and server ends. It is confined to the proxy's event loop.
final class Relay {
    private enum End {
        /// Not connected yet.
        case pending
        case open(any Channel)
        case closed
    }

    let number: Int
    private let core: ProxyCore
    private var client: End
    private var server = End.pending
    private var isConnecting = false
    private var isCut = false
    /// Whether the connection is about to close, in which case incoming data is ignored.
    private var isClosing = false
    /// Whether the proxy has moved to another address, in which case nothing is forwarded any more.
    private var isAbandoned = false
    private var isFinished = false
    private var toServer: DelayQueue
    private var toClient: DelayQueue
    /// The protocol parser, or `nil` if the proxy does not parse its traffic.
    private var conversation: ProtocolParser?
    /// Rewrites the callback address on a leader election connection. It is `nil` for other connections.
    private var greeting: ElectionGreeting?
    private var timers: [Side: Scheduled<Void>] = [:]
    /// The last write to each end. A graceful close waits for it to complete.
    private var lastWrites: [Side: EventLoopFuture<Void>] = [:]
    private var finishedPromise: EventLoopPromise<Void>?

    /// A future that completes when both ends are closed.
    var finished: EventLoopFuture<Void> {
        if isFinished { return core.eventLoop.makeSucceededVoidFuture() }
        let finishedPromise = finishedPromise ?? core.eventLoop.makePromise()
        self.finishedPromise = finishedPromise
        return finishedPromise.futureResult
    }

    init(_ number: Int, client: any Channel, of core: ProxyCore, _ conditions: BidirectionalConditions) {
        self.number = number
        self.core = core
        self.client = .open(client)
        toServer = DelayQueue(conditions.toServer)
        toClient = DelayQueue(conditions.toClient)
        conversation = core.carries == .clients ? ProtocolParser() : nil
        greeting = core.target()?.callbackPort.map { ElectionGreeting(callbackPort: $0) }
    }

    /// Starts relaying. Call this once, on the relay's event loop.
    func start() {
        if case .open(let channel) = client { observeClose(channel, .client) }
        connectIfPossible()
    }

    /// Connects to the target, unless the direction to the server is frozen. A frozen network would also block the TCP
    /// handshake, so connecting is deferred until the direction is thawed.
    private func connectIfPossible() {
        guard case .pending = server, !isConnecting, !isCut, !toServer.conditions.isFrozen else { return }
        isConnecting = true
        core.connect(for: self).assumeIsolated().whenComplete { result in
            switch result {
            case .success(let channel):
                guard channel.isActive, !self.isCut else {
                    channel.close(promise: nil)
                    return self.handleClose(.server)
                }
                self.server = .open(channel)
                self.observeClose(channel, .server)
                self.pump(.server)
            case .failure:
                self.connectFailed()
            }
        }
    }

    /// Handles a failure to connect to the target by closing the connection for a client, or retrying for an ensemble
    /// member. Without a proxy, a member that connects just before its peer listens is refused by the kernel and
    /// retries immediately. If its connection is instead accepted and then closed, the member starts a new election,
    /// which can cost the ensemble ten seconds.
    private func connectFailed() {
        guard core.carries == .bytes, case .open = client, !isCut, !toServer.hasEnded else {
            return handleClose(.server)
        }
        core.eventLoop.assumeIsolated().scheduleTask(in: .milliseconds(10)) {
            self.isConnecting = false
            if self.isCut { self.handleClose(.server) } else { self.connectIfPossible() }
        }
    }

    // MARK: Receiving

    func received(_ bytes: ByteBuffer, from side: Side) {
        guard !isClosing else { return }
        switch side {
        case .client:
            conversation?.request(bytes)
            let bytes = greeting?.replace(in: bytes) ?? bytes
            if bytes.readableBytes > 0 { send(.bytes(bytes), to: .server) }
        case .server:
            guard let pieces = conversation?.reply(bytes) else { return send(.bytes(bytes), to: .client) }
            forwardToClient(pieces)
        }
    }

    private func forwardToClient(_ pieces: [ProtocolParser.Frame]) {
        for piece in pieces {
            switch piece.kind {
            case .reply(let opcode):
                if core.shouldDropReply(opcode, on: number) {
                    isClosing = true
                    // Deliver the earlier replies to the client, then close the connection.
                    send(.cut, to: .client)
                    close(.server)
                    return
                }
            case .watchEvent: core.report.publish(.watchEvent(connection: number))
            case .housekeeping, .unrecognized: break
            }
            send(.bytes(piece.bytes), to: .client)
        }
    }

    /// Handles end-of-file from one side.
    func ended(_ side: Side) {
        if isAbandoned {
            if side == .client, !isCut { cut(reset: false) }
            return
        }
        if side == .server, !isClosing, let rest = conversation?.replyEnded() { forwardToClient(rest) }
        if side == .client, !isClosing, let rest = greeting?.takeBufferedBytes(), rest.readableBytes > 0 {
            send(.bytes(rest), to: .server)
        }
        send(.end, to: side.other)
    }

    /// Handles the closing of one side, for any reason.
    func handleClose(_ side: Side) {
        if case .closed = end(side) { return }
        set(side, .closed)
        flow(to: side) { $0.discard() }
        timers.removeValue(forKey: side)?.cancel()
        ended(side)
        // If end-of-file has already been forwarded to the other side, close that side too, because nothing that it
        // sends can be delivered any more.
        if !isAbandoned, flow(to: side.other, { $0.isFinished }) {
            afterLastWrite(to: side.other) { self.close(side.other) }
        }
        // The calls above may have closed the other end, too.
        if !isFinished, case .closed = client, case .closed = server {
            isFinished = true
            core.removed(self)
            finishedPromise?.succeed(())
        }
    }

    /// Calls `handleClose` when the channel closes. `channelInactive` is not sufficient, because it is not called for a
    /// channel that closes before becoming active.
    private func observeClose(_ channel: any Channel, _ side: Side) {
        channel.closeFuture.assumeIsolated().whenComplete { _ in self.handleClose(side) }
    }

    // MARK: Forwarding

    func apply(_ conditions: BidirectionalConditions) {
        toServer.apply(conditions.toServer, at: .now)
        toClient.apply(conditions.toClient, at: .now)
        connectIfPossible()
        pump(.server)
        pump(.client)
    }

    var conditions: BidirectionalConditions {
        BidirectionalConditions(toServer: toServer.conditions, toClient: toClient.conditions)
    }

    private func send(_ item: DelayQueue.Item, to side: Side) {
        flow(to: side) { $0.append(item, at: .now, using: &core.generator) }
        pump(side)
    }

    /// Forwards the items that are due and sets a timer for the next one.
    private func pump(_ side: Side) {
        timers.removeValue(forKey: side)?.cancel()
        guard case .open(let channel) = end(side) else { return }
        while let item = flow(to: side, { $0.next(at: .now) }) { deliver(item, to: side, channel) }
        guard let due = flow(to: side, { $0.nextDue }) else { return }
        timers[side] = core.eventLoop.assumeIsolated().scheduleTask(in: TimeAmount(max(.zero, due - .now))) {
            self.pump(side)
        }
    }

    private func deliver(_ item: DelayQueue.Item, to side: Side, _ channel: any Channel) {
        switch item {
        case .bytes(let bytes):
            core.count(bytes.readableBytes, side)
            lastWrites[side] = channel.writeAndFlush(bytes)
        case .end:
            afterLastWrite(to: side) {
                if case .closed = self.end(side.other) {
                    channel.close(promise: nil)
                } else {
                    channel.close(mode: .output, promise: nil)
                }
            }
        case .cut:
            afterLastWrite(to: side) { self.cut(reset: false) }
        }
    }

    private func afterLastWrite(to side: Side, _ action: @escaping () -> Void) {
        guard let write = lastWrites[side] else { return action() }
        write.assumeIsolated().whenComplete { _ in action() }
    }

    // MARK: Closing

    /// Discards all data from now on, and keeps the client's end open until the client closes it.
    func abandon() {
        guard !isAbandoned else { return }
        guard !isClosing, !toServer.hasEnded, !toClient.hasEnded else { return cut(reset: false) }
        isAbandoned = true
        isClosing = true
        toServer.discard()
        toClient.discard()
    }

    /// Closes both ends and discards in-flight data.
    ///
    /// - Parameter reset: Whether the ends see a TCP reset instead of a graceful close.
    func cut(reset: Bool) {
        isCut = true
        isClosing = true
        toServer.discard()
        toClient.discard()
        close(.client, reset: reset)
        close(.server, reset: reset)
    }

    private func close(_ side: Side, reset: Bool = false) {
        switch end(side) {
        case .open(let channel):
            if reset, let socket = channel as? any SocketOptionProvider {
                // This takes effect synchronously, because it runs on the channel's event loop.
                _ = socket.setSoLinger(linger(l_onoff: 1, l_linger: 0))
            }
            channel.close(promise: nil)
        case .pending:
            // If a connection attempt is in progress, its completion handler takes care of closing.
            if !isConnecting { handleClose(side) }
        case .closed: break
        }
    }

    // MARK: Per-side state

    private func end(_ side: Side) -> End { side == .client ? client : server }

    private func set(_ side: Side, _ end: End) {
        if side == .client { client = end } else { server = end }
    }

    @discardableResult
    private func flow<R>(to side: Side, _ body: (inout DelayQueue) -> R) -> R {
        side == .client ? body(&toClient) : body(&toServer)
    }
}
