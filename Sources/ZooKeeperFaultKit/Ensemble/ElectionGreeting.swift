import NIOCore

/// Rewrites the first message on a leader election connection, which contains the sender's callback address.
///
/// Two members keep only the connection opened by the one with the larger number. If the other member connects first,
/// the larger one closes that connection and connects back. It uses the address in this message (the server's
/// `QuorumCnxManager.InitialMessage`), not the one in its own configuration. That address must therefore be replaced
/// with a proxy's, or half of the connections would bypass the proxies.
struct ElectionGreeting {
    private let callbackPort: Int
    private var buffer = ByteBuffer()
    private var isDone = false

    /// The maximum address length that the server accepts, in bytes.
    private static let maximumAddressLength: Int32 = 2048

    /// - Parameter callbackPort: The port on 127.0.0.1 that the receiver should use to connect back to the sender.
    init(callbackPort: Int) {
        self.callbackPort = callbackPort
    }

    /// Returns the bytes to forward, with the address replaced. Returns an empty buffer until the message is complete.
    mutating func replace(in bytes: ByteBuffer) -> ByteBuffer {
        guard !isDone else { return bytes }
        var bytes = bytes
        buffer.writeBuffer(&bytes)
        guard let version = buffer.getInteger(at: buffer.readerIndex, as: Int64.self) else { return ByteBuffer() }
        // Old servers send only their member number, with no address.
        guard version < 0 else { return takeBufferedBytes() }
        guard let length = buffer.getInteger(at: buffer.readerIndex + 16, as: Int32.self) else { return ByteBuffer() }
        guard (0...Self.maximumAddressLength).contains(length) else { return takeBufferedBytes() }
        guard buffer.readableBytes >= 20 + Int(length) else { return ByteBuffer() }
        let address = "127.0.0.1:\(callbackPort)"
        var message = ByteBuffer()
        // Copy the protocol version and the sender's member number.
        if let head = buffer.readSlice(length: 16) { message.writeImmutableBuffer(head) }
        message.writeInteger(Int32(address.utf8.count))
        message.writeString(address)
        buffer.moveReaderIndex(forwardBy: 4 + Int(length))
        message.writeImmutableBuffer(takeBufferedBytes())
        return message
    }

    /// Returns the buffered bytes that have not been forwarded. Afterwards, `replace(in:)` returns its input unchanged.
    mutating func takeBufferedBytes() -> ByteBuffer {
        isDone = true
        defer { buffer = ByteBuffer() }
        return buffer
    }
}
