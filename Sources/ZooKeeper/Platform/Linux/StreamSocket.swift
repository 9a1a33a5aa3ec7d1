#if canImport(Glibc)
internal import CZooKeeperSupport
import Glibc

/// A non-blocking stream socket, which is closed when the last reference to it is released.
final class StreamSocket: Sendable {
    let descriptor: Int32

    private init(_ descriptor: Int32) { self.descriptor = descriptor }

    deinit { close(descriptor) }

    private static let type = Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue)

    /// Starts connecting to a numeric address in the form that ``HostResolver`` returns.
    convenience init(connectingTo address: String) throws(ConnectionFailure) {
        var hints = addrinfo()
        var list = UnsafeMutablePointer<addrinfo>?.none
        hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV
        hints.ai_protocol = Int32(IPPROTO_TCP)
        let (host, port) = HostResolver.split(address)
        guard getaddrinfo(host, port, &hints, &list) == 0, let info = list?.pointee else {
            throw ConnectionFailure(number: EINVAL)
        }
        defer { freeaddrinfo(list) }
        self.init(try Self.check(socket(info.ai_family, Self.type, 0)))
        guard connect(descriptor, info.ai_addr, info.ai_addrlen) == 0 || errno == EINPROGRESS else {
            throw ConnectionFailure(number: errno)
        }
    }

    static func pair() throws(ConnectionFailure) -> (StreamSocket, StreamSocket) {
        var ends: [Int32] = [-1, -1]
        _ = try check(socketpair(AF_UNIX, type, 0, &ends))
        return (StreamSocket(ends[0]), StreamSocket(ends[1]))
    }

    /// The reason why connecting failed, or 0. Reading this property clears it.
    var pendingError: Int32 { Self.option(SO_ERROR, of: descriptor) ?? errno }

    /// Whether the peer has closed its end, even if data is left to read.
    var isClosedByPeer: Bool { waitUntilClosedByPeer(atMost: .zero) }

    @discardableResult
    func waitUntilClosedByPeer(atMost limit: Duration) -> Bool {
        var entry = pollfd(fd: descriptor, events: Self.hangUp, revents: 0)
        return poll(&entry, 1, Int32(clamping: limit.milliseconds)) > 0
    }

    /// Sends as much as the socket accepts, and removes it from `bytes`.
    func send(_ bytes: inout ArraySlice<UInt8>) throws(ConnectionFailure) {
        while !bytes.isEmpty {
            let count = bytes.withUnsafeBytes { Glibc.send(descriptor, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL)) }
            if count < 0, errno == EAGAIN { return }
            bytes = bytes.dropFirst(try Self.check(count))
        }
        // An empty slice would still retain its buffer.
        bytes = []
    }

    /// Returns up to 16 KiB, or an empty array if no data is available.
    ///
    /// - Throws: ``ConnectionFailure/closed`` at the end of the stream.
    func receive() throws(ConnectionFailure) -> [UInt8] {
        var count = 0
        var number = Int32(0)
        let bytes = [UInt8](unsafeUninitializedCapacity: 16_384) { buffer, length in
            count = recv(descriptor, buffer.baseAddress, 16_384, 0)
            length = max(0, count)
            number = errno
        }
        if count == 0 { throw .closed }
        if count < 0, number != EAGAIN { throw ConnectionFailure(number: number) }
        return bytes
    }

    /// Blocks until the socket is ready or has failed.
    ///
    /// - Parameter other: A socket whose peer ends the wait by closing it.
    /// - Throws: ``ConnectionFailure/timedOut`` if the deadline passes or `other` is closed first.
    func wait(forWriting: Bool, until deadline: Uptime, whileOpen other: StreamSocket?) throws(ConnectionFailure) {
        var entries = [
            pollfd(fd: descriptor, events: Int16(forWriting ? POLLOUT : POLLIN), revents: 0),
            pollfd(fd: other?.descriptor ?? -1, events: Self.hangUp, revents: 0),
        ]
        while Uptime.now < deadline {
            // Round the timeout up, so that the wait does not end just before the deadline.
            let count = poll(&entries, 2, Int32(clamping: (deadline - .now).milliseconds + 1))
            if count < 0, errno != EINTR { throw ConnectionFailure(number: errno) }
            guard count > 0 else { continue }
            let isOtherClosed = entries[1].revents != 0
            if isOtherClosed { break }
            return
        }
        throw .timedOut
    }

    /// Ends the connection, even if a child process or another thread still has the socket open.
    func shutDown() { SocketOptions.shutDown(descriptor) }

    /// `POLLRDHUP`, which has the same value as its `epoll` counterpart but is not imported.
    private static let hangUp = Int16(EPOLLRDHUP.rawValue)

    private static func option(_ name: Int32, of descriptor: Int32) -> Int32? {
        var value = Int32(0)
        var length = socklen_t(MemoryLayout<Int32>.size)
        return getsockopt(descriptor, SOL_SOCKET, name, &value, &length) == 0 ? value : nil
    }

    private static func check<Value: SignedInteger>(_ result: Value) throws(ConnectionFailure) -> Value {
        guard result >= 0 else { throw ConnectionFailure(number: errno) }
        return result
    }
}
#endif
