internal import CZooKeeper
import Glibc

/// Resolves host names to numeric addresses, so that the C client never asks the resolver.
enum HostResolver {
    /// The result for one server.
    struct Answer: Sendable {
        /// The numeric addresses in the form that the C client reads, `127.0.0.1:2181` or `::1:2181`.
        var addresses: [String] = []
        /// The resolver's reason why there are no addresses.
        var failure: String?
        /// Whether the name server could not be asked, and may know the host when it is asked again.
        var mayPass = false
    }

    /// Whether `host` is an address, which needs no name server.
    static func isNumeric(_ host: String) -> Bool {
        var address = in6_addr()
        return inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1
    }

    /// Returns the addresses of a server. Blocks until the system's resolver has responded, and cannot be interrupted.
    static func resolve(_ server: ConnectString.Server) -> Answer {
        var hints = addrinfo()
        hints.ai_family = AF_UNSPEC
        hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        var list: UnsafeMutablePointer<addrinfo>?
        let status = getaddrinfo(server.host, nil, &hints, &list)
        guard status == 0 else {
            let reason = status == EAI_SYSTEM ? String(cString: strerror(errno)) : String(cString: gai_strerror(status))
            return Answer(failure: reason, mayPass: status == EAI_AGAIN)
        }
        defer { freeaddrinfo(list) }
        var answer = Answer()
        var entry = list
        while let current = entry {
            if let address = numeric(current.pointee) {
                let text = "\(address):\(server.port)"
                if !answer.addresses.contains(text) { answer.addresses.append(text) }
            }
            entry = current.pointee.ai_next
        }
        return answer
    }

    /// Returns the server that a handle is connected to. Call this only from a callback of the C client, since the
    /// socket may be replaced at any other time.
    static func peer(of handle: OpaquePointer?, _ c: czk_client) -> String? {
        var address = sockaddr_storage()
        var length = socklen_t(MemoryLayout<sockaddr_storage>.size)
        return withUnsafeMutablePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { pointer -> String? in
                guard c.zookeeper_get_connected_host(handle, pointer, &length) != nil,
                    let host = numeric(pointer, length)
                else { return nil }
                // The port is at the same place in IPv4 and IPv6 addresses.
                let port = UnsafeRawPointer(pointer).loadUnaligned(fromByteOffset: 2, as: UInt16.self).bigEndian
                return ConnectString.Server(host: host, port: port).description
            }
        }
    }

    private static func numeric(_ info: addrinfo) -> String? {
        numeric(info.ai_addr, info.ai_addrlen)
    }

    private static func numeric(_ address: UnsafeMutablePointer<sockaddr>?, _ length: socklen_t) -> String? {
        var text = [CChar](repeating: 0, count: Int(NI_MAXHOST))
        let status = getnameinfo(
            address, length, &text, socklen_t(text.count), nil, 0, NI_NUMERICHOST)
        guard status == 0 else { return nil }
        return String(decoding: text.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }
}
