/// The name or address that a server's certificate must be valid for.
struct TLSHostName: Sendable {
    let text: String

    init(_ host: String) throws(ConnectionFailure) {
        // Certificates and SNI do not use the trailing dot of an absolute name, or the zone of an IPv6 address.
        text = String((host.hasSuffix(".") ? host.dropLast() : host[...]).prefix { $0 != "%" })
        // OpenSSL would skip the check for an empty name, and accept any subdomain for one that starts with a dot.
        guard !text.isEmpty, !text.hasPrefix(".") else { throw Self.invalid(host) }
    }

    static func invalid(_ host: String) -> ConnectionFailure { .tls("'\(host)' is not a valid host name for TLS") }

    /// Whether the name may be sent in the server name indication. Java rejects the handshake for any other name, such
    /// as one with an underscore.
    var isServerName: Bool {
        !HostResolver.isNumeric(text)
            && text.split(separator: ".", omittingEmptySubsequences: false).allSatisfy { label in
                guard (1...63).contains(label.count), label.first != "-", label.last != "-" else { return false }
                return label.allSatisfy { $0.isASCIILetterOrDigit || $0 == "-" }
            }
    }
}
