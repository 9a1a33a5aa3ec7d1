import NIOCore
import NIOPosix

@testable import ZooKeeperFaultKit

/// A server that echoes everything it receives and closes each connection when the client does.
enum EchoServer {
    /// Runs `body` with a proxy in front of an echo server.
    static func with<R: Sendable>(
        _ body: @Sendable (FaultProxy) async throws -> R
    ) async throws -> R {
        try await ProxyThread.with { eventLoop in
            let server = try await ServerBootstrap(group: eventLoop)
                .childChannelOption(.allowRemoteHalfClosure, value: true)
                .childChannelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture { try channel.pipeline.syncOperations.addHandler(Echo()) }
                }
                .bind(host: "127.0.0.1", port: 0).get()
            guard let port = server.localAddress?.port else { throw ChannelError.eof }
            return try await FaultProxy.with(port) { try await body($0) }
        }
    }

    private final class Echo: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer
        private var last: EventLoopFuture<Void>?

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            last = context.channel.writeAndFlush(unwrapInboundIn(data))
        }

        func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
            guard case .inputClosed? = event as? ChannelEvent else { return }
            let channel = context.channel
            guard let last else { return channel.close(promise: nil) }
            last.whenComplete { _ in channel.close(promise: nil) }
        }

        func errorCaught(context: ChannelHandlerContext, error: any Error) {
            context.close(promise: nil)
        }
    }
}

/// A plain TCP client for sending raw bytes through a proxy.
struct RawClient: Sendable {
    typealias Connection = NIOAsyncChannel<ByteBuffer, ByteBuffer>

    /// Runs `body` with the connection's inbound stream and outbound writer, and then closes the connection.
    static func with<R: Sendable>(
        _ port: Int, on host: String = "127.0.0.1", timeout: TimeAmount = .seconds(10),
        _ body:
            @Sendable (NIOAsyncChannelInboundStream<ByteBuffer>, NIOAsyncChannelOutboundWriter<ByteBuffer>)
            async throws -> R
    ) async throws -> R {
        try await ProxyThread.with { eventLoop in
            let connection = try await ClientBootstrap(group: eventLoop)
                .channelOption(.allowRemoteHalfClosure, value: true)
                .connectTimeout(timeout)
                .connect(host: host, port: port) { channel in
                    channel.eventLoop.makeCompletedFuture {
                        try Connection(
                            wrappingChannelSynchronously: channel,
                            configuration: .init(isOutboundHalfClosureEnabled: true))
                    }
                }
            return try await connection.executeThenClose { inbound, outbound in try await body(inbound, outbound) }
        }
    }

    /// Sends `bytes`, half-closes the connection, and returns everything received until end-of-file.
    static func echo(_ bytes: ByteBuffer, through port: Int, on host: String = "127.0.0.1") async throws -> ByteBuffer {
        try await with(port, on: host) { inbound, outbound in
            try await outbound.write(bytes)
            outbound.finish()
            var response = ByteBuffer()
            for try await part in inbound { response.writeImmutableBuffer(part) }
            return response
        }
    }
}
