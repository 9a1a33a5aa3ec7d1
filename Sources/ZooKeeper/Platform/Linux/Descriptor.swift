#if canImport(Glibc)
internal import CZooKeeperSupport
import Glibc

/// System calls for code in which other declarations shadow them.
enum Descriptor {
    static func makeSocket(_ domain: Int32, _ type: Int32, _ transport: Int32) -> Int32 {
        socket(domain, type, transport)
    }

    static func connect(_ socket: Int32, _ address: UnsafePointer<sockaddr>?, _ length: socklen_t) -> Int32 {
        Glibc.connect(socket, address, length)
    }

    /// Calls `pipe`, optionally setting close-on-exec atomically.
    static func makePipe(_ ends: UnsafeMutablePointer<Int32>, closeOnExec: Bool) -> Int32 {
        pipe2(ends, closeOnExec ? O_CLOEXEC : 0)
    }

    static func close(_ descriptor: Int32) -> Int32 { Glibc.close(descriptor) }
}
#endif
