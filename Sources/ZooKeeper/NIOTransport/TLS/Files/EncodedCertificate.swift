#if NIOTransport
import Crypto
import SwiftASN1
import X509

/// A certificate of which only the subject has been decoded. Most certificates of a trust store are never needed.
struct EncodedCertificate: Sendable {
    let node: ASN1Node
    let subject: X509.DistinguishedName
    /// Whether OpenSSL's trust settings, which can follow a certificate in a file, allow or deny its use for servers.
    private(set) var isTrustedForServers: Bool?

    /// - Parameter bytes: A certificate in DER, which OpenSSL's trust settings may follow.
    init?(_ bytes: [UInt8]) {
        // The parser accepts only one structure, so wrap both in a sequence.
        guard let parts = try? DER.parse(.der(fields: [bytes])), let node = parts[0] else { return nil }
        // A certificate consists of the signed fields, the signature algorithm and the signature.
        guard node.children.count == 3, let subjectField = Self.field(.subject, of: node),
            let subject = try? X509.DistinguishedName(derEncoded: subjectField)
        else { return nil }
        self.node = node
        self.subject = subject
        let trustSettings = parts[1]
        for list in trustSettings?.children ?? [] {
            let usages = list.children.compactMap { try? ExtendedKeyUsage.Usage(oid: .init(derEncoded: $0)) }
            let listsServers = usages.contains(.serverAuth) || usages.contains(.any)
            let isTrustList = list.identifier == .sequence
            let isRejectionList = list.identifier.tagNumber == 0
            if isTrustList { isTrustedForServers = listsServers }
            if isRejectionList, listsServers { isTrustedForServers = false }
        }
    }

    /// The signed fields that follow the optional version, in their order; see RFC 5280, section 4.1.
    private enum SignedField: Int { case serialNumber, signatureAlgorithm, issuer, validity, subject, publicKey }

    private static func field(_ field: SignedField, of node: ASN1Node) -> ASN1Node? {
        let fieldsAfterVersion = node[0]?.children.drop { $0.identifier.tagClass == .contextSpecific }
        return fieldsAfterVersion?.dropFirst(field.rawValue).first
    }

    var bytes: [UInt8] { Array(node.encodedBytes) }

    /// swift-certificates cannot decode a certificate whose signature algorithm it lacks, even if it is a root, whose
    /// signature does not matter. Such a signature is labelled as RSA with SHA-256, so check ``declaredAlgorithm`` before
    /// you verify it. ECDSA keeps its label, without the NULL parameter that Java 8 and 11 add.
    func decoded() throws(ConnectionFailure) -> Certificate {
        let algorithmIndex = 1
        let algorithm = node[algorithmIndex]
        guard algorithm?.encodedBytes == Self.field(.signatureAlgorithm, of: node)?.encodedBytes else {
            throw .invalidServerCertificate("'\(subject.text)' specifies two different signature algorithms")
        }
        if let certificate = try? Certificate(derEncoded: node) { return certificate }
        do {
            let ecdsaWithSHA2: [ASN1ObjectIdentifier] = (2...4).map { [1, 2, 840, 10045, 4, 3, $0] }
            let label = ecdsaWithSHA2.first { $0 == algorithm?.kind } ?? .AlgorithmIdentifier.sha256WithRSAEncryption
            var fields = node.children.map { Array($0.encodedBytes) }
            fields[algorithmIndex] = try .der(fields: [.der(label)])
            return try Certificate(derEncoded: .der(fields: fields))
        } catch CryptoKitError.incorrectParameterSize where hasRSAKey {
            throw .weakRSAKey
        } catch let error as CertificateError where error.code == .duplicateOID {
            throw .damagedExtension(in: subject.text)
        } catch let error as ASN1Error {
            throw .unsupported("the encoding of '\(subject.text)' (\(error.code)); reissue it, or use the C transport")
        } catch {
            throw .unsupported("the key of '\(subject.text)'; \(ConnectionFailure.supportedKeys)")
        }
    }

    private var hasRSAKey: Bool {
        Self.field(.publicKey, of: node)?[0]?.kind == .AlgorithmIdentifier.rsaEncryption
    }
}

extension Certificate {
    /// The signature algorithm that the issuer has specified.
    var declaredAlgorithm: ASN1Node? {
        (try? DER.parse(tbsCertificateBytes))?.children.first { $0.identifier == .sequence }
    }

    /// Whether ``EncodedCertificate/decoded()`` has replaced the signature algorithm with another one.
    var isRelabelled: Bool {
        signatureAlgorithm == .sha256WithRSAEncryption
            && declaredAlgorithm?.kind != .AlgorithmIdentifier.sha256WithRSAEncryption
    }

    /// Whether the signature uses MD5 or SHA-1.
    var hasWeakSignature: Bool {
        signatureAlgorithm == .sha1WithRSAEncryption
            || ["1.2.840.113549.1.1.4", "1.2.840.10045.4.1"].contains(declaredAlgorithm?.kind)
    }

    var isSelfIssued: Bool { subject.comparisonKey == issuer.comparisonKey }
}

extension X509.DistinguishedName {
    var text: String { description.abbreviated(to: ConnectionFailure.maximumNameLength) }

    /// The components without their string types, case and extra white space, which RFC 5280 ignores.
    var comparisonKey: [Set<[UInt8]>] {
        map { component in
            Set(
                component.map { attribute in
                    let bytes = (attribute.text ?? attribute.value.description).utf8.lowercasedASCII
                    let words = bytes.split { $0 == 0x20 || (9...13).contains($0) }.joined(separator: " ".utf8)
                    return Array("\(attribute.type)=".utf8) + words
                })
        }
    }

    func values(of type: ASN1ObjectIdentifier) -> [String] {
        joined().filter { $0.type == type }.compactMap(\.text)
    }
}

extension RelativeDistinguishedName.Attribute {
    /// The value as a string. swift-certificates does not decode the older string types.
    fileprivate var text: String? {
        if let text = String(value) { return text }
        let widths: [ASN1Identifier: Int] = [.teletexString: 1, .bmpString: 2, .universalString: 4]
        guard let node = try? DER.parse(.der(ASN1Any(value))), let width = widths[node.identifier] else { return nil }
        let bytes = node.bytes
        let scalars = stride(from: 0, to: bytes.count, by: width).map { start in
            bytes[start...].prefix(width).reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
        }
        return String(decoding: scalars, as: UTF32.self)
    }
}

extension ConnectionFailure {
    static let weakRSAKey = serverCertificateHasWeakKey("RSA with fewer than 2048 bits")
    static let supportedKeys = "use RSA, Ed25519, or one of the named curves P-256, P-384 and P-521"

    static func unsupported(_ feature: String) -> Self {
        .tls("cannot verify the server's certificate, because the SwiftNIO transport does not support \(feature)")
    }
}
#endif
