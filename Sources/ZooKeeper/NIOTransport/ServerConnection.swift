#if NIOTransport
import NIOCore
import NIOPosix
import NIOTLS

/// One connection to a server, with or without TLS. It only moves bytes. Use it only on its event loop.
final class ServerConnection: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    enum Event {
        /// The server has sent a part of the TLS handshake.
        case progress
        /// The connection is established, and the server's certificate has been verified.
        case opened
        case received(ByteBuffer)
        /// The last event. It does not follow a call of ``ServerConnection/close()``.
        case failed(ConnectionFailure)
    }

    /// Sees the bytes from the server before they are decrypted.
    private final class CiphertextObserver: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer

        private let onRead: () -> Void

        init(onRead: @escaping () -> Void) { self.onRead = onRead }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            onRead()
            context.fireChannelRead(data)
        }
    }

    private var tls: NIOTLSHandshake?
    /// `nil` once the connection has ended.
    private var onEvent: ((Event) -> Void)?
    private var context: ChannelHandlerContext?
    private var isOpen = false
    private var hasReceivedData = false

    init(tls: NIOTLSHandshake?, onEvent: @escaping (Event) -> Void) {
        self.tls = tls
        self.onEvent = onEvent
    }

    /// Starts connecting to a numeric address in the form that ``HostResolver`` returns. The caller limits the time.
    func connect(to address: String, on loop: any NIOCore.EventLoop) {
        let (host, port) = HostResolver.split(address)
        // The host is numeric, so this does not block. Unlike the other initializers, it accepts an IPv6 zone.
        guard let target = try? SocketAddress.makeAddressResolvingHost(host, port: Int(port) ?? 0) else {
            return fail(ConnectionFailure(explanation: "this is not a valid address"))
        }
        let bound = NIOLoopBound(self, eventLoop: loop)
        ClientBootstrap(group: loop)
            .connectTimeout(.hours(1))
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try bound.value.configure(channel.pipeline.syncOperations) }
            }
            .connect(to: target)
            .whenFailure { bound.value.fail($0) }
    }

    /// Starts TLS on an open connection, which reports ``Event/opened`` again when the handshake is complete.
    func startTLS(_ handshake: NIOTLSHandshake) {
        guard let pipeline = context?.pipeline.syncOperations else { return }
        tls = handshake
        isOpen = false
        do {
            try addTLSHandlers(to: pipeline)
        } catch {
            fail(error)
        }
    }

    func send(_ packets: inout OutgoingPackets) {
        packets.drain { context?.write(NIOAny($0), promise: nil) }
        context?.flush()
    }

    func setUserTimeout(_ timeout: Duration) {
        withSocket { SocketOptions.setUserTimeout(milliseconds: Int32(clamping: timeout.milliseconds), on: $0) }
    }

    /// Ends the connection immediately. Nothing is sent afterwards, not even data that is waiting in the channel.
    func close() {
        guard onEvent.take() != nil else { return }
        withSocket(SocketOptions.shutDown)
        context?.close(promise: nil)
    }

    private func configure(_ pipeline: ChannelPipeline.SynchronousOperations) throws {
        guard onEvent != nil else { throw ChannelError.alreadyClosed }
        try pipeline.addHandler(self)
        try addTLSHandlers(to: pipeline)
        withSocket(SocketOptions.setCloseOnExec)
    }

    private func addTLSHandlers(to pipeline: ChannelPipeline.SynchronousOperations) throws {
        guard let tls else { return }
        let observer = CiphertextObserver { [self] in
            hasReceivedData = true
            if !isOpen { onEvent?(.progress) }
        }
        try pipeline.addHandler(observer, position: .before(self))
        try pipeline.addHandler(tls.makeHandler(), position: .before(self))
    }

    private func withSocket(_ body: (Int32) -> Void) {
        try? context?.pipeline.syncOperations.withUnsafeTransportIfAvailable(of: NIOBSDSocket.Handle.self, body)
    }

    private func open() {
        isOpen = true
        onEvent?(.opened)
    }

    private func fail(_ error: any Error) {
        let handler = onEvent
        close()
        var failure =
            error as? ConnectionFailure ?? (error as? IOError).map { ConnectionFailure(number: $0.errnoCode) }
            ?? tls?.explain(error) ?? .closed
        if tls != nil, failure.isClosedByServer, !hasReceivedData { failure = failure.asUnansweredHandshake }
        handler?(.failed(failure))
    }

    // MARK: ChannelInboundHandler

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }
    func handlerRemoved(context: ChannelHandlerContext) { self.context = nil }

    func channelActive(context: ChannelHandlerContext) {
        if tls == nil { open() }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard case .handshakeCompleted? = event as? TLSUserEvent, !isOpen else { return }
        if let failure = tls?.checkServer() { fail(failure) } else { open() }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if isOpen { onEvent?(.received(Self.unwrapInboundIn(data))) }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { fail(error) }
    func channelInactive(context: ChannelHandlerContext) { fail(ConnectionFailure.closed) }
}
#endif
