#if NIOTransport
import NIOCore
import NIOSSL
import SwiftASN1

/// A certificate, with the properties that swift-nio-ssl does not check or expose.
struct CertificateDetails: Sendable {
    private enum Identifier {
        static let rsa: ASN1ObjectIdentifier = [1, 2, 840, 113549, 1, 1, 1]
        static let alternativeNames: ASN1ObjectIdentifier = [2, 5, 29, 17]
        static let basicConstraints: ASN1ObjectIdentifier = [2, 5, 29, 19]
        static let extendedKeyUsage: ASN1ObjectIdentifier = [2, 5, 29, 37]
        static let anyUsage: ASN1ObjectIdentifier = [2, 5, 29, 37, 0]
        /// RSA with MD4, MD5 and SHA-1, and ECDSA with SHA-1.
        static let weakSignatures: [ASN1ObjectIdentifier] =
            [3, 4, 5].map { [1, 2, 840, 113549, 1, 1, $0] } + [[1, 2, 840, 10045, 4, 1], [1, 3, 14, 3, 2, 29]]
    }

    enum Usage: UInt { case server = 1, client = 2 }

    let certificate: NIOSSLCertificate
    let encoding: [UInt8]
    /// The encoded names, for comparison.
    let subject: ArraySlice<UInt8>
    let issuer: ArraySlice<UInt8>
    let hasWeakSignature: Bool
    /// Whether the key is an RSA key of fewer than 2048 bits. BoringSSL itself supports no weak elliptic curve.
    let hasWeakKey: Bool
    /// Whether it may sign other certificates. A root from before extensions existed may.
    private(set) var isAuthority: Bool
    private var dnsNames: [String] = []
    private var addresses: [[UInt8]] = []
    /// `nil` if the certificate does not restrict its usage.
    private var usages: [ASN1ObjectIdentifier]?

    /// Returns `nil` unless the certificate has the structure of RFC 5280, section 4.1.
    init?(_ certificate: NIOSSLCertificate) {
        guard let encoding = try? certificate.toDERBytes(), let root = try? DER.parse(encoding),
            let fields = root.children.first?.children.drop(while: { $0.identifier.tagClass == .contextSpecific }).map({
                $0
            }),
            fields.count >= 6, let signature = fields[1].leadingIdentifier
        else { return nil }
        (self.certificate, self.encoding) = (certificate, encoding)
        (issuer, subject) = (fields[2].encodedBytes, fields[4].encodedBytes)
        hasWeakSignature = Identifier.weakSignatures.contains(signature)
        hasWeakKey = Self.isWeakKey(fields[5].children)
        let extensions = fields.last { $0.identifier == ASN1Identifier(tagWithNumber: 3, tagClass: .contextSpecific) }
        isAuthority = extensions == nil && subject == issuer
        for entry in extensions?.children.first?.children ?? [] {
            let values = (entry.children.last?.bytes).flatMap { try? DER.parse($0) }?.children ?? []
            switch entry.leadingIdentifier {
            case Identifier.alternativeNames:
                let (dnsName, address): (UInt, UInt) = (2, 7)
                dnsNames = values.filter { $0.identifier.tagNumber == dnsName }.map {
                    String(decoding: $0.bytes, as: UTF8.self)
                }
                addresses = values.filter { $0.identifier.tagNumber == address }.map { Array($0.bytes) }
            case Identifier.basicConstraints: isAuthority = values.first.flatMap { try? Bool(derEncoded: $0) } ?? false
            case Identifier.extendedKeyUsage: usages = values.compactMap { try? ASN1ObjectIdentifier(derEncoded: $0) }
            default: break
            }
        }
    }

    private static func isWeakKey(_ keyInfo: [ASN1Node]) -> Bool {
        guard keyInfo.count == 2, keyInfo[0].leadingIdentifier == Identifier.rsa else { return false }
        // The first byte of a bit string counts its unused bits.
        let modulus = (try? DER.parse(keyInfo[1].bytes.dropFirst()))?.children.first?.bytes ?? []
        return modulus.drop { $0 == 0 }.count < 256
    }

    var isSelfIssued: Bool { subject == issuer }
    var subjectText: String { Self.text(of: certificate.subjectName) }
    var issuerText: String { Self.text(of: certificate.issuerName) }

    /// - Parameter now: The time in seconds since 1970.
    func isExpired(at now: Int) -> Bool { now > certificate.notValidAfter }

    /// Returns why the certificate cannot be part of a server's chain, regardless of who has signed it.
    func defect(at now: Int) -> ConnectionFailure? {
        if hasWeakKey { return .serverCertificateHasWeakKey("RSA with fewer than 2048 bits") }
        if now < certificate.notValidBefore { return .serverCertificateNotValidYet }
        if isExpired(at: now) { return .serverCertificateExpired }
        return allows(.server) ? nil : .invalidServerCertificate("an extended key usage in its chain lacks serverAuth")
    }

    func allows(_ usage: Usage) -> Bool {
        usages?.contains { $0 == [1, 3, 6, 1, 5, 5, 7, 3, usage.rawValue] || $0 == Identifier.anyUsage } ?? true
    }

    /// Returns whether the certificate is valid for a host, by the rules that OpenSSL applies for the C transport.
    ///
    /// swift-nio-ssl would also accept the address that a name resolved to, and rejects any name with an underscore.
    func isValid(for host: TLSHostName) -> Bool {
        if HostResolver.isNumeric(host.text) {
            let wanted = try? SocketAddress(ipAddress: host.text, port: 0)
            return wanted != nil
                && addresses.contains {
                    (try? SocketAddress(packedIPAddress: ByteBuffer(bytes: $0), port: 0)) == wanted
                }
        }
        let commonNames = certificate.subjectName.filter { $0.type == .commonName }.map(\.value)
        return (dnsNames.isEmpty ? commonNames : dnsNames).contains { Self.matches(host.text, pattern: $0) }
    }

    /// A wildcard stands for exactly one whole label, and must be followed by at least two more.
    static func matches(_ host: String, pattern: String) -> Bool {
        func labels(_ name: String) -> [ArraySlice<UInt8>] {
            name.utf8.map { (65...90).contains($0) ? $0 | 0x20 : $0 }
                .split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
        }
        let (actual, wanted) = (labels(host), labels(pattern))
        guard wanted.count > 2, wanted[0] == [UInt8(ascii: "*")] else { return actual == wanted }
        return actual.dropFirst() == wanted.dropFirst()
    }

    /// Returns a name in the order of RFC 2253, with its most common attributes.
    private static func text(of name: [SSLCertificateName]) -> String {
        let labels: [SSLCertificateNameType: String] = [
            .commonName: "CN", .organizationalUnit: "OU", .organization: "O", .city: "L", .state: "ST", .country: "C",
            .emailAddress: "emailAddress", .userId: "UID",
        ]
        return name.reversed().compactMap { part in labels[part.type].map { "\($0)=\(part.value)" } }
            .joined(separator: ",").sanitized
    }
}

extension ASN1Node {
    var children: [ASN1Node] {
        if case .constructed(let nodes) = content { Array(nodes) } else { [] }
    }

    var bytes: ArraySlice<UInt8> {
        if case .primitive(let bytes) = content { bytes } else { [] }
    }

    /// The object identifier that says what an algorithm or an extension is.
    var leadingIdentifier: ASN1ObjectIdentifier? {
        children.first.flatMap { try? ASN1ObjectIdentifier(derEncoded: $0) }
    }
}
#endif
