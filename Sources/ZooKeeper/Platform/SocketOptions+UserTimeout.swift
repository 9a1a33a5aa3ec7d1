#if canImport(Glibc)
import Glibc
#elseif canImport(Musl)
import Musl
#else
import Darwin
#endif

extension SocketOptions {
    /// Makes the kernel close the connection if data stays unacknowledged for this long.
    ///
    /// - Parameter milliseconds: The timeout, or zero for the system's default. Darwin rounds it up to whole seconds.
    static func setUserTimeout(milliseconds: Int32, on socket: Int32) {
        #if os(Linux)
        setTCPOption(TCP_USER_TIMEOUT, to: milliseconds, on: socket)
        #else
        setTCPOption(TCP_RXT_CONNDROPTIME, to: (milliseconds + 999) / 1000, on: socket)
        #endif
    }
}
