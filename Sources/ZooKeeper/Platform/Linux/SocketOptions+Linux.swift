import Glibc

extension SocketOptions {
    /// Sets `TCP_CORK`. While it is on, the kernel holds back partial segments until ``flush(_:)``.
    static func setCorked(_ isCorked: Bool, on socket: Int32) {
        setTCPOption(TCP_CORK, to: isCorked ? 1 : 0, on: socket)
    }

    /// Sets `TCP_USER_TIMEOUT`, after which the kernel closes a connection that has unacknowledged data.
    ///
    /// - Parameter milliseconds: The timeout, or zero for the system's default.
    static func setUserTimeout(milliseconds: Int32, on socket: Int32) {
        setTCPOption(TCP_USER_TIMEOUT, to: milliseconds, on: socket)
    }
}
