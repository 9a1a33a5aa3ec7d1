import NIOCore
import Synchronization

/// Detects that the client has closed a connection while a request on it is still waiting for its response.
///
/// Hummingbird does not cancel a route when its client disconnects. Its `consumeWithCancellationOnInboundClose` would,
/// but it also closes the connection after the response, which would cost every long poll a new connection.
final class DisconnectDetector: ChannelInboundHandler, RemovableChannelHandler, Sendable {
    typealias InboundIn = NIOAny

    private struct State {
        var isDisconnected = false
        /// Cancels the current request. An HTTP/1 connection handles one request at a time.
        var cancel: (@Sendable () -> Void)?
    }

    private let state = Mutex(State())

    /// Runs `operation`, and cancels it if the client of `channel` disconnects or has already disconnected.
    static func cancelOnDisconnect<R: Sendable>(
        of channel: any Channel, _ operation: @escaping @Sendable () async throws -> R
    ) async throws -> R {
        // A closed channel no longer has any handlers.
        let detector = try? await channel.pipeline.handler(type: DisconnectDetector.self).get()
        let task = Task { try await operation() }
        if detector?.register({ task.cancel() }) != true { task.cancel() }
        defer { detector?.state.withLock { $0.cancel = nil } }
        return try await withTaskCancellationHandler {
            try await task.value
        } onCancel: {
            task.cancel()
        }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case ChannelEvent.inputClosed = event { disconnected() }
        context.fireUserInboundEventTriggered(event)
    }

    func channelInactive(context: ChannelHandlerContext) {
        disconnected()
        context.fireChannelInactive()
    }

    /// - Returns: Whether the client is still connected.
    private func register(_ cancel: @escaping @Sendable () -> Void) -> Bool {
        state.withLock { state in
            state.cancel = cancel
            return !state.isDisconnected
        }
    }

    private func disconnected() {
        let cancel = state.withLock { state in
            state.isDisconnected = true
            return state.cancel
        }
        cancel?()
    }
}
