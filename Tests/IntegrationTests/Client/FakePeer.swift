import Glibc
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

/// A local TCP listener that imitates either another protocol or a faulty ZooKeeper server.
final class FakePeer: Sendable {
    struct Behaviour: Sendable, CustomTestStringConvertible {
        var testDescription: String
        /// Sent as soon as a client connects.
        var greeting: [UInt8] = []
        /// Sent in response to the first bytes received.
        var response: [UInt8] = []
        /// Whether to close the connection after sending the greeting and the response.
        var closes = false
        /// Whether to close the connection with a TCP reset.
        var resets = false
    }

    let host: String
    let port: Int
    let behaviour: Behaviour
    private let listener: Int32
    /// A socket pair. Closing the write end stops the peer's thread.
    private let wakeUp: (read: Int32, write: Int32)
    private let accepted = Recorder<ContinuousClock.Instant>()
    /// Resolved when the first client connects.
    let firstConnection = Promise<Void>()
    private let hasStopped = Promise<Void>()

    /// The number of connections accepted so far.
    var connections: Int { accepted.all.count }

    var connectString: String { "\(host):\(port)" }

    /// Runs `body` while the peer is listening, and then closes all of the peer's sockets.
    ///
    /// - Parameters:
    ///   - host: A loopback address.
    ///   - port: The port to listen on, or 0 to pick a free one.
    static func with<R>(
        _ behaviour: Behaviour, host: String = "127.0.0.1", port: Int = 0,
        isolation: isolated (any Actor)? = #isolation,
        _ body: (FakePeer) async throws -> sending R
    ) async throws -> sending R {
        let peer = try FakePeer(behaviour, host: host, port: port)
        DetachedThread.start("fake-peer") { peer.run() }
        let result: Result<R, any Error>
        do {
            result = .success(try await body(peer))
        } catch {
            result = .failure(error)
        }
        close(peer.wakeUp.write)
        await peer.hasStopped.value()
        return try result.get()
    }

    private init(_ behaviour: Behaviour, host: String, port: Int) throws {
        (self.behaviour, self.host) = (behaviour, host)
        let listener = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        var on: Int32 = 1
        setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, socklen_t(MemoryLayout<Int32>.size))
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = in_port_t(truncatingIfNeeded: port).bigEndian
        address.sin_addr.s_addr = inet_addr(host)
        var length = socklen_t(MemoryLayout<sockaddr_in>.size)
        let bound = withUnsafeMutablePointer(to: &address) { address in
            address.withMemoryRebound(to: sockaddr.self, capacity: 1) { address in
                bind(listener, address, length) == 0 && listen(listener, 128) == 0
                    && getsockname(listener, address, &length) == 0
            }
        }
        self.listener = listener
        try #require(bound, "cannot listen: \(String(cString: strerror(errno)))")
        self.port = Int(in_port_t(bigEndian: address.sin_port))
        var ends: [Int32] = [-1, -1]
        socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0, &ends)
        wakeUp = (ends[0], ends[1])
    }

    private func run() {
        /// Maps each open connection to whether it has yet to receive the response.
        var connections: [Int32: Bool] = [:]
        while true {
            var entries = [wakeUp.read, listener].map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
            entries += connections.keys.map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
            guard poll(&entries, nfds_t(entries.count), -1) > 0 else { continue }
            if entries[0].revents != 0 { break }
            for entry in entries[2...] where entry.revents != 0 {
                if !respond(entry.fd, isFirst: connections[entry.fd] == true) {
                    connections[entry.fd] = nil
                    close(entry.fd)
                } else {
                    connections[entry.fd] = false
                }
            }
            if entries[1].revents != 0, case let connection = accept(listener, nil, nil), connection >= 0 {
                accepted.append(.now)
                firstConnection.resolve(())
                if behaviour.resets {
                    var now = linger(l_onoff: 1, l_linger: 0)
                    setsockopt(connection, SOL_SOCKET, SO_LINGER, &now, socklen_t(MemoryLayout<linger>.size))
                }
                send(behaviour.greeting, connection)
                if behaviour.closes && behaviour.response.isEmpty {
                    close(connection)
                } else {
                    connections[connection] = true
                }
            }
        }
        for descriptor in [listener, wakeUp.read] + connections.keys { close(descriptor) }
        hasStopped.resolve(())
    }

    /// Reads from a connection, sends the response if it is due, and returns whether to keep the connection open.
    private func respond(_ connection: Int32, isFirst: Bool) -> Bool {
        var buffer = [UInt8](repeating: 0, count: 65_536)
        guard recv(connection, &buffer, buffer.count, Int32(MSG_DONTWAIT)) > 0 else { return false }
        guard isFirst, !behaviour.response.isEmpty else { return true }
        send(behaviour.response, connection)
        return !behaviour.closes
    }

    private func send(_ bytes: [UInt8], _ connection: Int32) {
        // The data is small enough to fit in the socket buffer.
        if !bytes.isEmpty { _ = Glibc.send(connection, bytes, bytes.count, Int32(MSG_NOSIGNAL)) }
    }
}

extension FakePeer.Behaviour {
    static let silent = Self(testDescription: "silent")
    static let closesImmediately = Self(testDescription: "closes immediately", closes: true)
    static let http = Self(
        testDescription: "HTTP",
        response: Array("HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nContent-Length: 0\r\n\r\n".utf8),
        closes: true)
    static let ssh = Self(testDescription: "SSH", greeting: Array("SSH-2.0-OpenSSH_9.2p1 Debian-2+deb12u3\r\n".utf8))
    static let redis = Self(testDescription: "Redis", response: Array("-ERR unknown command\r\n".utf8), closes: true)
    /// A fatal alert, "unexpected message".
    static let tls = Self(testDescription: "TLS", response: [0x15, 3, 3, 0, 2, 2, 10], closes: true)
    static let zeroes = Self(testDescription: "zeroes", response: [UInt8](repeating: 0, count: 4096))
    static let ones = Self(testDescription: "ones", response: [UInt8](repeating: 0xFF, count: 4096))

    static func random(seed: UInt64) -> Self {
        var generator = SeededGenerator(seed: seed)
        return Self(
            testDescription: "random bytes of seed \(seed)",
            greeting: (0..<4096).map { _ in .random(in: 0...255, using: &generator) })
    }

    /// Accepts the session handshake like a real server, and then sends `rest`.
    static func handshake(_ name: String, timeout: Int32 = 4000, rest: [UInt8] = [], closes: Bool = false) -> Self {
        let body: [UInt8] = bytes(0) + bytes(timeout) + [1, 0, 0, 0, 0, 0, 0, 1] + bytes(16) + bytes(0, count: 17)
        return Self(testDescription: name, response: bytes(Int32(body.count)) + body + rest, closes: closes)
    }

    private static func bytes(_ number: Int32) -> [UInt8] { withUnsafeBytes(of: number.bigEndian) { Array($0) } }
    private static func bytes(_ byte: UInt8, count: Int) -> [UInt8] { [UInt8](repeating: byte, count: count) }
}
