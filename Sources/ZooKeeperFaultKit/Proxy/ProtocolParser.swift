import NIOCore

/// Parses the ZooKeeper protocol on one client connection, matching each server frame to its request.
///
/// The first frame in each direction is the handshake. Every later frame begins with an `xid`, which is either a
/// request number or a reserved value (see `ClientCnxn` in the Java client or `zookeeper.c` in the C client).
struct ProtocolParser {
    struct Frame: Equatable {
        var bytes: ByteBuffer
        var kind: Kind
    }

    enum Kind: Equatable {
        /// The response to an application request, as opposed to the client's housekeeping traffic.
        case reply(Opcode)
        case watchEvent
        /// The response to the handshake, a ping, an authentication request or the restoring of watches after a
        /// reconnect.
        case housekeeping
        /// Data that is not a ZooKeeper protocol frame.
        case unrecognized
    }

    private var requests = FrameSplitter()
    private var replies = FrameSplitter()
    private var isRequestHandshakeDone = false
    private var isReplyHandshakeDone = false
    /// The requests that await a response, keyed by `xid`.
    private var pending: [Int32: Opcode] = [:]

    private enum SpecialXID {
        static let watchEvent: Int32 = -1
        static let housekeeping: Set<Int32> = [-2, -4, -8]
    }

    /// Records the requests that the client sends.
    mutating func request(_ bytes: ByteBuffer) {
        guard !requests.isUnframed else { return }
        requests.append(bytes)
        while let frame = requests.next() {
            guard isRequestHandshakeDone else {
                isRequestHandshakeDone = true
                continue
            }
            guard let xid = frame.xid, let opcode = frame.getInteger(at: frame.readerIndex + 8, as: Int32.self),
                xid != SpecialXID.watchEvent, !SpecialXID.housekeeping.contains(xid)
            else { continue }
            pending[xid] = Opcode(rawValue: opcode)
        }
        // Discard the buffered bytes, because the rest of this stream will not be parsed.
        if requests.isUnframed { _ = requests.takeBufferedBytes() }
    }

    /// Consumes bytes from the server and returns the complete frames.
    mutating func reply(_ bytes: ByteBuffer) -> [Frame] {
        guard !requests.isUnframed, !replies.isUnframed else {
            return foreign(replies.takeBufferedBytes()) + foreign(bytes)
        }
        replies.append(bytes)
        var pieces: [Frame] = []
        while let frame = replies.next() { pieces.append(Frame(bytes: frame, kind: kind(of: frame))) }
        return replies.isUnframed ? pieces + foreign(replies.takeBufferedBytes()) : pieces
    }

    /// Returns any bytes still buffered when the server's stream ends.
    mutating func replyEnded() -> [Frame] { foreign(replies.takeBufferedBytes()) }

    private func foreign(_ bytes: ByteBuffer) -> [Frame] {
        bytes.readableBytes == 0 ? [] : [Frame(bytes: bytes, kind: .unrecognized)]
    }

    private mutating func kind(of frame: ByteBuffer) -> Kind {
        guard isReplyHandshakeDone else {
            isReplyHandshakeDone = true
            return .housekeeping
        }
        guard let xid = frame.xid else { return .unrecognized }
        if xid == SpecialXID.watchEvent { return .watchEvent }
        if SpecialXID.housekeeping.contains(xid) { return .housekeeping }
        guard let opcode = pending.removeValue(forKey: xid) else { return .unrecognized }
        return .reply(opcode)
    }
}

extension ByteBuffer {
    /// The `xid` of a ZooKeeper protocol frame, which follows the length prefix.
    fileprivate var xid: Int32? { getInteger(at: readerIndex + 4, as: Int32.self) }
}
