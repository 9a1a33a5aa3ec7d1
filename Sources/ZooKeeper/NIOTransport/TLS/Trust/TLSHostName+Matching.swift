#if NIOTransport
import NIOCore
import SwiftASN1
import X509

/// Matches host names by OpenSSL's rules. Those of swift-certificates and swift-nio-ssl accept wider wildcards, and
/// reject any name with an underscore, which is common for containers.
extension TLSHostName {
    func isListed(in certificate: Certificate) -> Bool {
        guard HostResolver.isNumeric(text) else {
            return certificate.hostNames.contains { Self.matches(text, pattern: $0) }
        }
        guard let wanted = try? SocketAddress(ipAddress: text, port: 0) else { return false }
        return (certificate.alternativeNames ?? []).contains {
            guard case .ipAddress(let address) = $0 else { return false }
            return (try? SocketAddress(packedIPAddress: ByteBuffer(bytes: address.bytes), port: 0)) == wanted
        }
    }

    /// A wildcard stands for exactly one whole label, and must be followed by at least two more.
    static func matches(_ host: String, pattern: String) -> Bool {
        func labels(_ name: String) -> [ArraySlice<UInt8>] {
            name.utf8.lowercasedASCII.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
        }
        let actual = labels(host)
        let wanted = labels(pattern)
        guard wanted.count > 2, wanted[0] == [UInt8(ascii: "*")], !host.contains("_") else { return actual == wanted }
        return actual.dropFirst() == wanted.dropFirst()
    }
}

extension Certificate {
    /// `nil` if the extension is damaged.
    var alternativeNames: [GeneralName]? { try? Array(extensions.subjectAlternativeNames ?? .init()) }

    /// The DNS names, or the common names if there is none.
    var hostNames: [String] {
        let names: [String]? = alternativeNames?.compactMap { if case .dnsName(let name) = $0 { name } else { nil } }
        return names == [] ? subject.values(of: .RDNAttributeType.commonName) : names ?? []
    }
}
#endif
