#if canImport(Glibc)
import Glibc
#elseif canImport(Musl)
import Musl
#else
import Darwin
#endif

/// Sets options on TCP sockets. Failures are ignored, because the C client may already have closed the socket.
enum SocketOptions {
    /// Makes the kernel send any data that it is holding back, even if the socket is corked.
    static func flush(_ socket: Int32) { setTCPOption(TCP_NODELAY, to: 1, on: socket) }

    /// Enlarges the send buffer to `size` bytes if it is smaller. The system may cap it at a lower value.
    static func growSendBuffer(to size: Int32, on socket: Int32) {
        var current = Int32(0)
        var wanted = size
        var length = socklen_t(MemoryLayout<Int32>.size)
        guard getsockopt(socket, SOL_SOCKET, SO_SNDBUF, &current, &length) == 0, current < wanted else { return }
        setsockopt(socket, SOL_SOCKET, SO_SNDBUF, &wanted, length)
    }

    /// Keeps child processes from inheriting the socket, which would keep its connection open.
    static func setCloseOnExec(on socket: Int32) { _ = fcntl(socket, F_SETFD, FD_CLOEXEC) }

    /// Ends the connection now, even if data is unsent or a child process still has the socket open.
    static func shutDown(_ socket: Int32) {
        // Swift 6.3 may attribute `SHUT_RDWR` to one of SwiftNIO's C modules. Its value is the same on every platform.
        let bothDirections: Int32 = 2
        shutdown(socket, bothDirections)
    }

    static func setTCPOption(_ option: Int32, to value: Int32, on socket: Int32) {
        var value = value
        setsockopt(socket, Int32(IPPROTO_TCP), option, &value, socklen_t(MemoryLayout<Int32>.size))
    }
}
