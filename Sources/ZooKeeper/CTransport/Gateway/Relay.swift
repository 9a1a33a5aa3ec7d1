#if canImport(Glibc) && (CTransport || !NIOTransport)
import Glibc
import _ZooKeeperMutex

/// Copies bytes between the C client's socket and an open connection to a server, on the event loop.
///
/// A relay reads from one side only after the other side has accepted the previous data, so it buffers little. It is
/// independent of its transport, because the C client still needs the connection while its handle is being closed. It
/// ends when either side closes.
final class Relay: Sendable {
    private struct State {
        /// The relay's number in the event loop, or `nil` while it is not running.
        var number: UInt32?
        var unsentToClient: ArraySlice<UInt8>

        var isRunning: Bool { number != nil }
    }

    /// The number of buffers to copy in each direction before the event loop serves the other sessions.
    private static let maxBuffersPerIteration = 16

    private let server: ServerChannel
    private let client: StreamSocket
    private let onTimeout: @Sendable () -> Void
    private let state: Locked<State>

    /// - Parameters:
    ///   - response: The bytes that the C client receives first.
    ///   - onTimeout: Called if the kernel ends the connection. The C client sees only that its socket is closed.
    init(server: ServerChannel, client: StreamSocket, response: [UInt8], onTimeout: @escaping @Sendable () -> Void = {})
    {
        self.server = server
        self.client = client
        self.onTimeout = onTimeout
        state = Locked(State(unsentToClient: response[...]))
    }

    func start() throws(ConnectionFailure) {
        // Hold the lock, because the event loop may call the relay as soon as the first socket is registered.
        let failure = state.withLock { state -> ConnectionFailure? in
            state.number = EventLoop.shared.add(self)
            if let number = state.number {
                // A relay has only one connection, and handles the events of both sockets alike.
                let source = EventLoop.Source(transport: number, connection: 1)
                let areRegistered = [server.socket, client].allSatisfy {
                    EventLoop.shared.register($0.descriptor, as: source) == .added
                }
                if areRegistered { return nil }
            }
            // Read `errno` first, because ending the relay can overwrite it.
            defer { end(&state) }
            return ConnectionFailure(number: errno)
        }
        if let failure { throw failure }
    }

    /// Copies the available data. Only the event loop may call this.
    ///
    /// - Returns: `true` if no data is left to read.
    func processIO() -> Bool {
        state.withLock { state in
            guard state.isRunning else { return true }
            do throws(ConnectionFailure) {
                let isServerDrained = try forwardResponses(&state.unsentToClient)
                let isClientDrained = try forwardRequests()
                return isClientDrained && isServerDrained
            } catch {
                // Report a timeout separately, because the C client sees only that its socket is closed.
                if error == .timedOut { onTimeout() }
                end(&state)
                return true
            }
        }
    }

    /// Copies bytes from the server to the C client.
    ///
    /// - Returns: `true` if the relay must now wait for a socket, or `false` if it has reached the iteration's limit.
    private func forwardResponses(_ unsent: inout ArraySlice<UInt8>) throws(ConnectionFailure) -> Bool {
        for _ in 0..<Self.maxBuffersPerIteration {
            // If the C client has closed its socket, `forwardRequests` delivers its last bytes and ends the relay.
            guard (try? client.send(&unsent)) != nil, unsent.isEmpty else { return true }
            unsent = try server.read()[...]
            if unsent.isEmpty { return true }
        }
        return false
    }

    /// Copies bytes from the C client to the server.
    ///
    /// - Returns: `true` if the relay must now wait for a socket, or `false` if it has reached the iteration's limit.
    private func forwardRequests() throws(ConnectionFailure) -> Bool {
        for _ in 0..<Self.maxBuffersPerIteration {
            guard server.flush() else {
                // Do not wait for a stalled server if the C client has abandoned the connection.
                if client.isClosedByPeer { throw .closed }
                return true
            }
            let bytes = try client.receive()
            if bytes.isEmpty { return true }
            try server.write(bytes)
        }
        return false
    }

    private func end(_ state: inout State) {
        if let number = state.number.take() { EventLoop.shared.remove(number) }
        server.close()
        client.shutDown()
    }
}
#endif
