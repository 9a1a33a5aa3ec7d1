#if Tools && canImport(Glibc)
import Glibc

/// A loopback address with a port, in the form that socket functions take.
package struct LoopbackAddress {
    private var address = sockaddr_in()

    /// Returns `nil` unless `host` is a numeric address in 127.0.0.0/8.
    package init?(host: String, port: Int) {
        self.init(port: in_port_t(truncatingIfNeeded: port))
        guard inet_pton(AF_INET, host, &address.sin_addr) == 1, address.sin_addr.s_addr.bigEndian >> 24 == 127 else {
            return nil
        }
    }

    /// Creates the address 127.0.0.1 with a port.
    init(port: in_port_t) {
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = port.bigEndian
        address.sin_addr.s_addr = in_addr_t(0x7f00_0001).bigEndian
    }

    /// Starts to connect a non-blocking socket to this address, and returns whether that is in progress or complete.
    package func startConnecting(_ descriptor: Int32) -> Bool {
        withSocketAddress { connect(descriptor, $0, $1) == 0 || errno == EINPROGRESS }
    }

    func withSocketAddress<R>(_ body: (UnsafePointer<sockaddr>, socklen_t) -> R) -> R {
        withUnsafePointer(to: address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                body($0, socklen_t(MemoryLayout<sockaddr_in>.size))
            }
        }
    }
}
#endif
