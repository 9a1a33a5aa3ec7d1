#if canImport(Glibc)
import Glibc
#elseif canImport(Musl)
import Musl
#else
import Darwin
#endif

/// Resolves host names to numeric addresses, so that no transport blocks on the system's resolver.
enum HostResolver {
    /// The result for one server.
    struct LookupResult: Sendable {
        /// The numeric addresses with their ports, such as `127.0.0.1:2181` or `::1:2181`.
        var addresses: [String] = []
        /// The resolver's error message if the lookup failed.
        var failure: String?
        /// Whether the name server was unreachable, in which case a later lookup may succeed.
        var isTransient = false
    }

    /// Returns whether `host` is a numeric address, which needs no DNS lookup.
    static func isNumeric(_ host: String) -> Bool {
        var address = in6_addr()
        return inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1
    }

    /// Returns the addresses of a server. Blocks until the system's resolver has responded, and cannot be interrupted.
    static func resolve(_ server: ConnectString.Server) -> LookupResult {
        var hints = addrinfo()
        hints.ai_family = AF_UNSPEC
        // Select TCP by protocol, because Glibc and Darwin give `SOCK_STREAM` different types.
        hints.ai_protocol = Int32(IPPROTO_TCP)
        var list: UnsafeMutablePointer<addrinfo>?
        let status = getaddrinfo(server.host, nil, &hints, &list)
        guard status == 0 else {
            let reason = status == EAI_SYSTEM ? String(cString: strerror(errno)) : String(cString: gai_strerror(status))
            return LookupResult(failure: reason, isTransient: status == EAI_AGAIN)
        }
        defer { freeaddrinfo(list) }
        var result = LookupResult()
        var entry = list
        while let current = entry {
            if let address = numeric(current.pointee) {
                let text = "\(address):\(server.port)"
                if !result.addresses.contains(text) { result.addresses.append(text) }
            }
            entry = current.pointee.ai_next
        }
        return result
    }

    /// Converts a server as messages show it to the form that this type returns, by removing IPv6 brackets.
    static func address(of server: String) -> String { server.filter { !"[]".contains($0) } }

    /// Converts an address that this type returns to the form that messages show, with IPv6 brackets.
    static func display(_ address: String) -> String {
        let (host, port) = split(Self.address(of: address))
        return host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
    }

    /// Splits an address that this type returns.
    static func split(_ address: String) -> (host: String, port: String) {
        guard let colon = address.lastIndex(of: ":") else { return (address, "") }
        return (String(address[..<colon]), String(address[colon...].dropFirst()))
    }

    private static func numeric(_ info: addrinfo) -> String? {
        var text = [CChar](repeating: 0, count: Int(NI_MAXHOST))
        let status = getnameinfo(
            info.ai_addr, info.ai_addrlen, &text, socklen_t(text.count), nil, 0, NI_NUMERICHOST)
        guard status == 0 else { return nil }
        return String(decoding: text.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }
}
