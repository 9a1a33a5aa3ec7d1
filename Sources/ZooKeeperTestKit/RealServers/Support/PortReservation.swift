#if Tools && canImport(Glibc)
import Glibc

/// Reserves a TCP port on 127.0.0.1 for one server. The reservation lasts as long as this object, even while the server
/// is down.
///
/// The port is held by a socket that is bound but never listens. No other reservation can bind the port, and the kernel
/// does not use it for outgoing connections. The server can still bind it, because every Java server socket sets
/// `SO_REUSEADDR` and the reservation enables that option after its own bind. Connections to the port are refused until
/// the server starts listening.
package final class PortReservation: Sendable {
    package let port: Int
    private let descriptor: Int32

    private init(port: Int, descriptor: Int32) {
        self.port = port
        self.descriptor = descriptor
    }

    deinit {
        close(descriptor)
    }

    /// Reserves a free port.
    /// - Throws: `noFreePort` if 300 candidates in a row are taken.
    package static func any() throws(TestKitError) -> PortReservation {
        let candidates = candidates(outside: ephemeralRange())
        for _ in 0..<300 {
            if let reservation = PortReservation(port: candidates.randomElement() ?? 0) {
                return reservation
            }
        }
        throw TestKitError(
            .noFreePort, "Could not find a free TCP port on 127.0.0.1 after trying 300 ports in \(candidates).")
    }

    /// Reserves this port, or returns `nil` if it is taken.
    init?(port: Int) {
        guard let number = in_port_t(exactly: port), number > 0 else { return nil }
        let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { return nil }
        let bound = LoopbackAddress(port: number).withSocketAddress { bind(descriptor, $0, $1) }
        // Set `SO_REUSEADDR` only after binding. Otherwise the bind would succeed even for an already reserved port.
        guard bound == 0, Self.allowReuse(of: descriptor) else {
            close(descriptor)
            return nil
        }
        self.port = port
        self.descriptor = descriptor
    }

    /// Returns a socket that listens on the port, for a server running in this process. The caller must call
    /// ``stop(_:)`` and then close the socket.
    /// - Returns: `nil` if another socket is already listening on the port, or `host` is not a loopback address.
    package func listen(on host: String = "127.0.0.1", backlog: Int32) -> Int32? {
        guard let address = LoopbackAddress(host: host, port: port) else { return nil }
        let kind = Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue)
        let listener = socket(AF_INET, kind, 0)
        guard listener >= 0 else { return nil }
        guard Self.allowReuse(of: listener),
            address.withSocketAddress({ bind(listener, $0, $1) }) == 0,
            Glibc.listen(listener, backlog) == 0
        else {
            close(listener)
            return nil
        }
        return listener
    }

    /// Makes a listening socket refuse connections. Closing the socket is not enough, because a child process that is
    /// being spawned holds a copy of it until `exec`. The kernel would keep accepting clients that never get a
    /// response.
    package static func stop(_ listener: Int32) {
        shutdown(listener, Int32(SHUT_RDWR))
    }

    private static func allowReuse(of descriptor: Int32) -> Bool {
        var on: Int32 = 1
        return setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &on, socklen_t(MemoryLayout.size(ofValue: on))) == 0
    }

    /// Returns the range of ports to choose from, avoiding well-known ports and the kernel's ephemeral port range.
    static func candidates(outside ephemeral: ClosedRange<Int>) -> ClosedRange<Int> {
        let below = 10_000...max(10_000, ephemeral.lowerBound - 1)
        let above = min(65_535, ephemeral.upperBound + 1)...65_535
        let widest = below.count >= above.count ? below : above
        // If the ephemeral range covers nearly all ports, rely on the reservation alone.
        return widest.count >= 1000 ? widest : 10_000...65_535
    }

    private static func ephemeralRange() -> ClosedRange<Int> {
        let defaultRange = 32_768...60_999
        guard let file = fopen("/proc/sys/net/ipv4/ip_local_port_range", "re") else { return defaultRange }
        defer { fclose(file) }
        var line = [CChar](repeating: 0, count: 64)
        guard fgets(&line, Int32(line.count), file) != nil else { return defaultRange }
        let text = String(decoding: line.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self)
        let numbers = text.split { $0.isWhitespace }.compactMap { Int($0) }
        guard numbers.count == 2, numbers[0] <= numbers[1] else { return defaultRange }
        return numbers[0]...numbers[1]
    }
}
#endif
