#if NIOTransport
import NIOCore

/// The encoded packets that wait to be written to the connection. Small packets share a buffer, and so a system call.
struct OutgoingPackets: Sendable {
    private static let bufferSize = 64 << 10

    private var full: [ByteBuffer] = []
    private var current = ByteBuffer()

    var isEmpty: Bool { full.isEmpty && current.readableBytes == 0 }

    mutating func append(_ encode: (inout ByteBuffer) -> Void) {
        if current.capacity == 0 { current.reserveCapacity(1024) }
        encode(&current)
        guard current.readableBytes > Self.bufferSize else { return }
        full.append(current)
        current = ByteBuffer()
    }

    /// Passes the packets to `write` in order, and removes them. The memory is reused unless `write` keeps it.
    mutating func drain(_ write: (ByteBuffer) -> Void) {
        for buffer in full { write(buffer) }
        if current.readableBytes > 0 { write(current) }
        full = []
        current.moveWriterIndex(to: 0)
    }
}
#endif
