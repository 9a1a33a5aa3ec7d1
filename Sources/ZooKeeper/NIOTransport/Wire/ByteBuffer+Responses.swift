#if NIOTransport
import NIOCore

/// The server's response to the packet that opens or resumes a session.
struct ConnectResponse {
    /// The usual length is 37. The first bytes of another protocol almost never fall into this range.
    static let lengths = 36...256

    /// The negotiated session timeout, which is zero if the session has expired.
    var timeout: Duration
    var identity: SessionIdentity
    var isReadOnly: Bool
}

/// The start of every other packet from a server.
struct ResponseHeader {
    static var length: Int { 16 }

    var xid: Int32
    /// The server's latest transaction.
    var zxid: Int64
    /// Zero, or one of ``ProtocolStatus``.
    var status: Int32
}

/// Decodes responses. Every length is checked against the bytes that remain before anything is allocated for it.
/// Bytes after the last known field are ignored, because a later server may add fields.
extension ByteBuffer {
    mutating func readConnectResponse() throws(MalformedPacket) -> ConnectResponse {
        guard let (version, timeout, id) = readMultipleIntegers(as: (Int32, Int32, Int64).self), version == 0 else {
            throw MalformedPacket()
        }
        return ConnectResponse(
            timeout: .milliseconds(timeout), identity: SessionIdentity(id: id, password: try readData()),
            isReadOnly: (readInteger(as: UInt8.self) ?? 0) != 0)
    }

    mutating func readResponseHeader() throws(MalformedPacket) -> ResponseHeader {
        guard let (xid, zxid, status) = readMultipleIntegers(as: (Int32, Int64, Int32).self) else {
            throw MalformedPacket()
        }
        return ResponseHeader(xid: xid, zxid: zxid, status: status)
    }

    mutating func readWatchEvent(in chroot: Chroot) throws(MalformedPacket) -> (kind: WatchEvent.Kind, path: NodePath) {
        guard let (type, _) = readMultipleIntegers(as: (Int32, Int32).self) else { throw MalformedPacket() }
        let kind: WatchEvent.Kind =
            switch type {
            case 1: .created
            case 2: .deleted
            case 3: .dataChanged
            case 4: .childrenChanged
            default: .other(type)
            }
        return (kind, chroot.relative(try readText()))
    }

    /// Reads what follows a header that reports success.
    mutating func readReply(to request: PendingRequest, in chroot: Chroot) throws(MalformedPacket)
        -> Result<Reply, TransportError>
    {
        switch request.opcode {
        case .create2, .createContainer, .createTTL: .success(.created(try readPath(in: chroot), try readStat()))
        case .getData: .success(.data(try readData(), try readStat()))
        case .exists, .setData: .success(.stat(try readStat()))
        case .getChildren2: .success(.children(try readNames(), try readStat()))
        case .getACL: .success(.acl(try readACL(), try readStat()))
        case .multi: try readResults(of: request.operations, in: chroot)
        default: .success(.done)
        }
    }

    /// Reads a byte array. One that was never set has the length -1.
    mutating func readData() throws(MalformedPacket) -> [UInt8] {
        guard let bytes = readBytes(length: try readCount(elementSize: 1)) else { throw MalformedPacket() }
        return bytes
    }

    private mutating func readResults(of operations: [Transaction.Operation], in chroot: Chroot)
        throws(MalformedPacket) -> Result<Reply, TransportError>
    {
        var results: [Transaction.Result] = []
        results.reserveCapacity(operations.count)
        for index in operations.indices {
            guard let (type, isEnd, _) = readMultipleIntegers(as: (Int32, UInt8, Int32).self), isEnd == 0 else {
                throw MalformedPacket()
            }
            if type == Opcode.error.rawValue {
                // Every result of a failed transaction is an error. Those before the cause have the status 0.
                guard let status = readInteger(as: Int32.self) else { throw MalformedPacket() }
                if status == 0 { continue }
                return .failure(TransportError(status: status, ofOperation: index, in: operations))
            }
            guard type == operations[index].opcode.rawValue else { throw MalformedPacket() }
            switch operations[index] {
            case .create(let path, _, .persistent, _), .create(let path, _, .ephemeral, _):
                // Without a sequence number, the path is the requested one, so skip it instead of decoding it.
                moveReaderIndex(forwardBy: try readCount(elementSize: 1))
                results.append(.created(path))
            case .create: results.append(.created(try readPath(in: chroot)))
            case .delete: results.append(.deleted)
            case .set: results.append(.set(try readStat()))
            case .check: results.append(.checked)
            }
        }
        guard results.count == operations.count else { throw MalformedPacket() }
        return .success(.committed(results))
    }

    /// Reads the length of a list whose elements each take at least `elementSize` bytes.
    private mutating func readCount(elementSize: Int) throws(MalformedPacket) -> Int {
        guard let count = readInteger(as: Int32.self), count >= -1, Int(count) <= readableBytes / elementSize else {
            throw MalformedPacket()
        }
        return Swift.max(0, Int(count))
    }

    private mutating func readText() throws(MalformedPacket) -> String {
        guard let text = readString(length: try readCount(elementSize: 1)) else { throw MalformedPacket() }
        return text
    }

    private mutating func readPath(in chroot: Chroot) throws(MalformedPacket) -> NodePath {
        let text = try readText()
        // `NodePath` relies on the leading slash.
        guard text.utf8.first == UInt8(ascii: "/") else { throw MalformedPacket() }
        return chroot.relative(text)
    }

    private mutating func readNames() throws(MalformedPacket) -> [String] {
        let count = try readCount(elementSize: 4)
        var names: [String] = []
        names.reserveCapacity(count)
        for _ in 0..<count { names.append(try readText()) }
        return names
    }

    private mutating func readACL() throws(MalformedPacket) -> [ACL] {
        var acl: [ACL] = []
        for _ in 0..<(try readCount(elementSize: 12)) {
            guard let permissions = readInteger(as: Int32.self) else { throw MalformedPacket() }
            acl.append(ACL(ACL.Permissions(rawValue: permissions), scheme: try readText(), id: try readText()))
        }
        return acl
    }

    private mutating func readStat() throws(MalformedPacket) -> Stat {
        guard let (czxid, mzxid, ctime, mtime) = readMultipleIntegers(as: (Int64, Int64, Int64, Int64).self),
            let (version, cversion, aversion) = readMultipleIntegers(as: (Int32, Int32, Int32).self),
            let (owner, dataLength, numChildren, pzxid) = readMultipleIntegers(as: (Int64, Int32, Int32, Int64).self)
        else { throw MalformedPacket() }
        return Stat(
            czxid: czxid, mzxid: mzxid, pzxid: pzxid, ctime: ctime, mtime: mtime, version: version, cversion: cversion,
            aversion: aversion, ephemeralOwner: owner, dataLength: dataLength, numChildren: numChildren)
    }
}
#endif
