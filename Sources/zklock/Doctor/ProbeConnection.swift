import Glibc
import ZooKeeper

/// A blocking TCP connection to one server, with a deadline for the whole exchange.
struct ProbeConnection {
    private let descriptor: Int32
    private let deadline: ContinuousClock.Instant

    /// Tries each of the host's addresses in turn until `exchange` returns a value.
    static func with<Value>(
        host: String, port: String, until deadline: ContinuousClock.Instant, _ exchange: (ProbeConnection) -> Value?
    ) -> Value? {
        var hints = addrinfo()
        hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        var addresses: UnsafeMutablePointer<addrinfo>?
        guard getaddrinfo(host, port, &hints, &addresses) == 0 else { return nil }
        defer { freeaddrinfo(addresses) }
        var next = addresses
        while let address = next?.pointee {
            next = address.ai_next
            let kind = Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue)
            let descriptor = socket(address.ai_family, kind, 0)
            guard descriptor >= 0 else { continue }
            defer { close(descriptor) }
            guard connect(descriptor, address.ai_addr, address.ai_addrlen) == 0 || errno == EINPROGRESS else {
                continue
            }
            if let value = exchange(ProbeConnection(descriptor: descriptor, deadline: deadline)) { return value }
        }
        return nil
    }

    /// Sends a short message, and returns whether that succeeded.
    func send(_ bytes: [UInt8]) -> Bool {
        wait(for: POLLOUT) && Glibc.send(descriptor, bytes, bytes.count, Int32(MSG_NOSIGNAL)) == bytes.count
    }

    /// Receives `limit` bytes, or fewer if the server closes the connection.
    ///
    /// - Returns: `nil` after an error, or when the deadline has passed.
    func receive(upTo limit: Int) -> [UInt8]? {
        var bytes: [UInt8] = []
        var buffer = [UInt8](repeating: 0, count: 16_384)
        while bytes.count < limit {
            guard wait(for: POLLIN) else { return nil }
            let count = recv(descriptor, &buffer, min(buffer.count, limit - bytes.count), 0)
            if count == 0 { break }
            guard count > 0 else { return nil }
            bytes += buffer[..<count]
        }
        return bytes
    }

    private func wait(for event: Int32) -> Bool {
        let left = (deadline - .now).nanoseconds / 1_000_000
        var entry = pollfd(fd: descriptor, events: Int16(event), revents: 0)
        return left > 0 && poll(&entry, 1, Int32(clamping: left)) > 0
    }
}
