import NIOCore

/// Splits a ZooKeeper protocol stream into frames. Each frame is a four-byte length followed by that many bytes.
struct FrameSplitter {
    private var buffer = ByteBuffer()
    /// Whether the stream turned out not to use this framing, as with a four-letter command.
    private(set) var isUnframed = false

    /// The maximum frame length. Servers send and accept far less, as `jute.maxbuffer` defaults to 1 MB. A four-letter
    /// command, when read as a length, is far larger than this limit.
    private static let maximumFrameLength = 64 << 20

    mutating func append(_ bytes: ByteBuffer) {
        // Frames are slices of the buffer. Writing to it while one is delayed would copy its whole capacity.
        if buffer.readerIndex > 0 { buffer = ByteBuffer(bytes: buffer.readableBytesView) }
        buffer.writeImmutableBuffer(bytes)
    }

    /// Returns the next complete frame, including its length prefix. Returns `nil` if more data is needed or the stream
    /// is not framed.
    mutating func next() -> ByteBuffer? {
        guard !isUnframed, let length = buffer.getInteger(at: buffer.readerIndex, as: Int32.self) else { return nil }
        guard (0...Self.maximumFrameLength).contains(Int(length)) else {
            isUnframed = true
            return nil
        }
        return buffer.readSlice(length: 4 + Int(length))
    }

    /// Removes and returns the buffered bytes that do not form a complete frame.
    mutating func takeBufferedBytes() -> ByteBuffer {
        defer { buffer = ByteBuffer() }
        return buffer
    }
}
