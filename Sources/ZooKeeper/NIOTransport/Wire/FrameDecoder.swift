#if NIOTransport
import NIOCore

/// Thrown for bytes that do not follow ZooKeeper's protocol.
struct MalformedPacket: Error {}

/// Splits the bytes from a server into packets, each of which is preceded by its length.
///
/// It stores only bytes that have arrived, so a length alone never causes an allocation.
struct FrameDecoder {
    enum Frame: Equatable {
        case packet(ByteBuffer)
        /// A response that exceeds ``FrameDecoder/maximumLength``. Everything after its header is discarded.
        case oversized(header: ByteBuffer, length: Int)
    }

    /// Servers limit the size of a znode's data, but not that of a listing. This is enough for a million contenders.
    static let maximumLength = 64 << 20

    private var buffer = ByteBuffer()
    /// The number of bytes that remain of an oversized response.
    private var bytesToDiscard = 0

    /// The number of bytes that are stored.
    var count: Int { buffer.readableBytes }

    /// Whether the stored bytes are the start of a TLS alert or handshake.
    var startsWithTLSRecord: Bool { [0x1503, 0x1603].contains(buffer.peekInteger(as: UInt16.self)) }

    mutating func append(_ bytes: ByteBuffer) {
        guard buffer.readableBytes > 0 else {
            buffer = bytes
            return
        }
        buffer.discardReadBytes()
        buffer.writeImmutableBuffer(bytes)
    }

    /// Returns the next frame, or `nil` if it has not arrived completely.
    ///
    /// - Parameter lengths: The lengths that a packet can have at this point of the protocol.
    mutating func next(lengths: ClosedRange<Int>) throws(MalformedPacket) -> Frame? {
        // Skip the rest of an oversized response as it arrives.
        if bytesToDiscard > 0 {
            let count = min(bytesToDiscard, buffer.readableBytes)
            buffer.moveReaderIndex(forwardBy: count)
            bytesToDiscard -= count
        }
        guard let length = buffer.peekInteger(as: Int32.self).map(Int.init) else {
            // Release the memory, which may be large or belong to the channel.
            if buffer.readableBytes == 0 { buffer = ByteBuffer() }
            return nil
        }
        guard lengths.contains(length) else { throw MalformedPacket() }
        // Of an oversized response, keep only the header, which identifies the request that must fail.
        let keptLength = length > Self.maximumLength ? ResponseHeader.length : length
        let lengthFieldSize = 4
        guard let packet = buffer.getSlice(at: buffer.readerIndex + lengthFieldSize, length: keptLength) else {
            return nil
        }
        buffer.moveReaderIndex(forwardBy: lengthFieldSize + keptLength)
        bytesToDiscard = length - keptLength
        return bytesToDiscard > 0 ? .oversized(header: packet, length: length) : .packet(packet)
    }
}
#endif
