/// Limits the memory of requests whose callers have timed out or been cancelled.
///
/// A transport cannot take back a request, so it buffers an abandoned one until the server reads it. Above the limit,
/// the session therefore parks new requests, which it can discard. This hardly delays a heartbeat or a release, because
/// the server would have to process the abandoned requests first anyway.
struct RequestBacklog {
    private enum Phase { case sending, parking, resuming }

    static let byteLimit = 8 << 20

    private var phase = Phase.sending
    /// The size of the abandoned requests that the transport has not completed.
    private var sentBytes = 0
    /// The size of the parked requests that were cancelled since the last purge.
    private var cancelledBytes = 0

    /// Whether new requests must be parked even if the session is connected.
    var parksRequests: Bool { phase != .sending }

    mutating func add(_ size: Int32) {
        sentBytes += Int(size)
        if sentBytes > Self.byteLimit, phase == .sending { phase = .parking }
    }

    mutating func remove(_ size: Int32) { sentBytes -= Int(size) }

    /// Returns whether the caller must now send the parked requests.
    mutating func beginResuming() -> Bool {
        guard phase == .parking, sentBytes <= Self.byteLimit else { return false }
        phase = .resuming
        return true
    }

    /// Records that no request is parked, so that a new one cannot overtake any.
    mutating func finishResuming() { phase = .sending }

    /// Records that a parked request was cancelled, and returns whether to purge such requests now. A purge scans all
    /// parked requests, so the threshold grows with their number.
    mutating func cancelParked(_ size: Int32, of count: Int) -> Bool {
        cancelledBytes += Int(size)
        guard cancelledBytes > count * Request.overhead / 2 else { return false }
        cancelledBytes = 0
        return true
    }
}

extension Request {
    /// An estimate of the memory that a request needs in addition to its contents.
    static let overhead = 256
    /// An estimate of the bytes that a request needs on the wire in addition to its contents.
    static let headerSize = 32

    /// An estimate of the memory that the request occupies until its response arrives.
    var bufferedSize: Int32 {
        var size = Self.overhead
        func add(_ path: NodePath, bytes: Int = 0) { size += path.string.utf8.count + bytes }
        func add(_ acl: [ACL]) { for index in acl.indices { size += acl[index].id.utf8.count + 16 } }
        switch self {
        case .create(let path, let data, _, let acl):
            add(path, bytes: data.count)
            add(acl)
        case .set(let path, let data, _): add(path, bytes: data.count)
        case .setACL(let path, let acl, _):
            add(path)
            add(acl)
        case .delete(let path, _), .get(let path, _), .exists(let path, _), .children(let path, _), .getACL(let path),
            .sync(let path):
            add(path)
        case .commit(let operations):
            size += operations.count * 64
            for index in operations.indices {
                switch operations[index] {
                case .create(let path, let data, _, let acl):
                    add(path, bytes: data.count)
                    add(acl)
                case .set(let path, let data, _): add(path, bytes: data.count)
                case .delete(let path, _), .check(let path, _): add(path)
                }
            }
        // A transport keeps a credential for later connections, so its response frees nothing.
        case .authenticate: return 0
        }
        return Int32(clamping: size)
    }
}
