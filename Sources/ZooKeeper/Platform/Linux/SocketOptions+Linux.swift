#if canImport(Glibc)
import Glibc

extension SocketOptions {
    /// Sets `TCP_CORK`. While it is on, the kernel holds back partial segments until ``flush(_:)``.
    static func setCorked(_ isCorked: Bool, on socket: Int32) {
        setTCPOption(TCP_CORK, to: isCorked ? 1 : 0, on: socket)
    }
}
#endif
