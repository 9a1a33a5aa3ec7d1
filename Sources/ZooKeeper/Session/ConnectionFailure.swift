#if canImport(Glibc)
import Glibc
#else
import Darwin
#endif

/// The reason why an attempt to connect to one server failed.
struct ConnectionFailure: Hashable, CustomStringConvertible {
    var server: String
    /// The value of `errno`.
    var number: Int32

    var reason: String {
        switch number {
        // The C client sets `EHOSTDOWN` when it reads the end of the stream.
        case EHOSTDOWN, ECONNRESET, EPIPE: "the server closed the connection"
        case ETIMEDOUT: "no response"
        case EMFILE, ENFILE: ZooKeeperError.descriptorShortage(number).detail
        default: String(cString: strerror(number))
        }
    }

    /// Whether the attempt failed because this process ran out of file descriptors, and not because of the server.
    var isDescriptorShortage: Bool { number == EMFILE || number == ENFILE }

    var description: String { "\(server): \(reason)" }
}
