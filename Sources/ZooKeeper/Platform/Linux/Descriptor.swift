#if canImport(Glibc)
internal import CZooKeeperSupport
import Glibc

/// System calls that control whether child processes inherit a file descriptor.
enum Descriptor {
    /// Calls `socket`, optionally setting close-on-exec atomically.
    static func makeSocket(_ domain: Int32, _ type: Int32, _ transport: Int32, closeOnExec: Bool) -> Int32 {
        socket(domain, type | (closeOnExec ? Int32(SOCK_CLOEXEC.rawValue) : 0), transport)
    }

    /// Calls `pipe`, optionally setting close-on-exec atomically.
    static func makePipe(_ ends: UnsafeMutablePointer<Int32>, closeOnExec: Bool) -> Int32 {
        pipe2(ends, closeOnExec ? O_CLOEXEC : 0)
    }

    /// Calls `close`, for code in which another declaration shadows that function.
    static func close(_ descriptor: Int32) -> Int32 { Glibc.close(descriptor) }
}
#endif
