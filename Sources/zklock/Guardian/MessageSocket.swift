import Glibc
import ZooKeeper

/// One end of a socket pair that preserves message boundaries, and detects when the other end closes for any reason.
///
/// A message is the memory of a fixed-size value, followed by any texts, each of which ends with a zero. That needs no
/// version, because both ends run the same binary. `Codable` would spend milliseconds on its first conformance lookups.
struct MessageSocket: Sendable {
    let descriptor: Int32

    static func pair() -> (MessageSocket, MessageSocket)? {
        var descriptors: [Int32] = [-1, -1]
        let kind = Int32(SOCK_SEQPACKET.rawValue | SOCK_CLOEXEC.rawValue)
        guard socketpair(AF_UNIX, kind, 0, &descriptors) == 0 else { return nil }
        return (MessageSocket(descriptor: descriptors[0]), MessageSocket(descriptor: descriptors[1]))
    }

    /// Sends a message without blocking.
    ///
    /// - Returns: Whether the message was queued for delivery.
    @discardableResult
    func send(_ value: some BitwiseCopyable, texts: [String] = []) -> Bool {
        var message = withUnsafeBytes(of: value) { [UInt8]($0) }
        for text in texts { message += Array(text.utf8) + [0] }
        return message.withUnsafeBytes { bytes in
            while true {
                let count = Glibc.send(
                    descriptor, bytes.baseAddress, bytes.count, Int32(MSG_DONTWAIT) | Int32(MSG_NOSIGNAL))
                if count >= 0 { return true }
                guard errno == EINTR else { return false }
            }
        }
    }

    /// Waits for a message.
    ///
    /// - Returns: The message, or `nil` if the other end is closed or has sent too little.
    func receive<Value: BitwiseCopyable>(_ type: Value.Type) -> (value: Value, texts: [String])? {
        // A ZooKeeper path is at most 4096 bytes long, and the largest message contains two paths. It also has the
        // znodes for `--also`, whose total size `RunCommand` limits.
        var buffer = [UInt8](repeating: 0, count: 32_768)
        let size = MemoryLayout<Value>.size
        while true {
            let count = recv(descriptor, &buffer, buffer.count, 0)
            if count >= size {
                let texts = buffer[size..<count].split(separator: 0).map { String(decoding: $0, as: UTF8.self) }
                return (buffer.withUnsafeBytes { $0.loadUnaligned(as: type) }, texts)
            }
            guard count < 0, errno == EINTR else { return nil }
        }
    }

    /// Shuts down the sending direction. Messages from the other end can still be received.
    func finish() {
        shutdown(descriptor, Int32(SHUT_WR))
    }

    func close() {
        Glibc.close(descriptor)
    }
}
