import Dispatch
import Glibc
import Testing

@testable import ZooKeeperTestKit

/// A TCP proxy on 127.0.0.1 that records everything that it forwards. It serves one connection at a time.
enum RecordingProxy {
    /// Runs `body` with the connect string of a proxy in front of `port`. `body` must close its connections.
    ///
    /// - Returns: The bytes of each direction of each connection, unless there were none.
    static func record(to port: Int, _ body: (String) async throws -> Void) async throws -> [[UInt8]] {
        let reservation = try PortReservation.any()
        let listener = try #require(reservation.listen(backlog: 8))
        let (streams, recorded) = AsyncStream<[UInt8]>.makeStream()
        DispatchQueue(label: "recording-proxy").async {
            var entry = pollfd(fd: listener, events: Int16(POLLIN), revents: 0)
            // Stopping the listener sets POLLHUP.
            while entry.revents & Int16(POLLHUP) == 0 {
                guard poll(&entry, 1, -1) > 0, case let client = accept(listener, nil, nil), client >= 0 else {
                    continue
                }
                for stream in forward(client, to: port) where !stream.isEmpty { recorded.yield(stream) }
            }
            close(listener)
            recorded.finish()
        }
        do {
            defer { PortReservation.stop(listener) }
            try await body("127.0.0.1:\(reservation.port)")
        }
        return await streams.reduce(into: []) { $0.append($1) }
    }

    /// Copies data until either side closes, and returns what each side sent.
    private static func forward(_ client: Int32, to port: Int) -> [[UInt8]] {
        let server = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        let sockets = [client, server]
        defer {
            for socket in sockets {
                // A child process may have inherited the descriptor, so closing it is not enough.
                shutdown(socket, Int32(SHUT_RDWR))
                close(socket)
            }
        }
        guard LoopbackAddress(port: in_port_t(port)).withSocketAddress({ connect(server, $0, $1) }) == 0 else {
            return []
        }
        var (streams, buffer): ([[UInt8]], [UInt8]) = ([[], []], Array(repeating: 0, count: 16_384))
        while true {
            var entries = sockets.map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
            poll(&entries, 2, -1)
            for side in 0...1 where entries[side].revents != 0 {
                let count = recv(sockets[side], &buffer, buffer.count, 0)
                guard count > 0 else { return streams }
                streams[side] += buffer.prefix(count)
                guard send(sockets[1 - side], buffer, count, Int32(MSG_NOSIGNAL)) == count else { return streams }
            }
        }
    }
}
