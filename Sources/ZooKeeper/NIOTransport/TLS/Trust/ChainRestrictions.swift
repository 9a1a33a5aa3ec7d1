#if NIOTransport
import SwiftASN1
import X509

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// The rules that OpenSSL enforces, but swift-certificates does not or only in part. They can only reject a chain.
enum ChainRestrictions {
    static let netscapeType: ASN1ObjectIdentifier = "2.16.840.1.113730.1.1"
    private static let crlDistributionPoints: ASN1ObjectIdentifier = "2.5.29.31"
    private static let proxyCertificateMark: ASN1ObjectIdentifier = "1.3.6.1.5.5.7.1.14"
    private static let addressRanges: ASN1ObjectIdentifier = "1.3.6.1.5.5.7.1.7"
    private static let autonomousSystemRanges: ASN1ObjectIdentifier = "1.3.6.1.5.5.7.1.8"
    /// Every name is compared with every constraint, so this limits the time that a chain can take.
    private static let maximumNameComparisons = 1 << 17

    /// - Parameter chain: The server's certificate, followed by its issuers up to a trusted one.
    static func failure(of chain: [Certificate]) -> ConnectionFailure? {
        // The last certificate is trusted by itself, so its signature does not matter.
        if chain.dropLast().contains(where: \.hasWeakSignature) { return .serverCertificateHasWeakHash }
        for (index, certificate) in chain.enumerated().reversed() {
            if let failure = certificate.validityFailure { return failure }
            if certificate.extensions.contains(where: isDamaged) {
                return .damagedExtension(in: certificate.subject.text)
            }
            if let problem = problem(of: certificate, above: chain[..<index], isLast: index == chain.count - 1) {
                return .invalidServerCertificate("'\(certificate.subject.text)' \(problem)")
            }
        }
        return nil
    }

    /// Checks the structure of the extensions that OpenSSL decodes, but that a validation here may never read.
    private static func isDamaged(_ item: Certificate.Extension) -> Bool {
        var node: ASN1Node? { try? DER.parse(item.value) }
        return switch item.oid {
        case .X509ExtensionID.subjectKeyIdentifier: node?.identifier != .octetString
        case .X509ExtensionID.authorityKeyIdentifier, .X509ExtensionID.subjectAlternativeName:
            node?.identifier != .sequence
        case crlDistributionPoints:
            node?.identifier != .sequence || node?.children.contains(where: \.children.isEmpty) == true
        default: false
        }
    }

    /// Returns why `certificate` cannot have its place in a chain, as the rest of a sentence that starts with its
    /// subject.
    ///
    /// - Parameters:
    ///   - issued: The certificates that precede it, starting with the server's. It is empty for the server's own one.
    ///   - isLast: Whether it is the trusted certificate that ends the chain.
    private static func problem(of certificate: Certificate, above issued: ArraySlice<Certificate>, isLast: Bool)
        -> String?
    {
        /// Checks the first byte of an extension's flags. A missing extension allows everything.
        func allows(anyOf bits: UInt8, in identifier: ASN1ObjectIdentifier) -> Bool {
            guard let value = certificate.extensions[oid: identifier]?.value else { return true }
            return ((try? ASN1BitString(derEncoded: value))?.bytes.first ?? 0) & bits != 0
        }
        // This verifier cannot evaluate these extensions. The ranges of addresses and autonomous systems (RFC 3779)
        // matter only if the server's own certificate has them.
        let isServer = issued.isEmpty
        let unevaluated =
            isServer ? [proxyCertificateMark, addressRanges, autonomousSystemRanges] : [proxyCertificateMark]
        if let item = certificate.extensions.first(where: { unevaluated.contains($0.oid) }) {
            return "has the extension \(item.oid), which only OpenSSL can evaluate"
        }
        guard certificate.allows(.serverAuth) else { return "has an extended key usage that lacks serverAuth" }
        let keyExchange: UInt8 = 0xA8
        let certificateSigning: UInt8 = 0x04
        let server: UInt8 = 0x40
        guard let own = issued.first else {
            let allowsServers =
                allows(anyOf: keyExchange, in: .X509ExtensionID.keyUsage) && allows(anyOf: server, in: netscapeType)
            return allowsServers ? nil : "has a key usage or type that excludes TLS servers"
        }
        guard allows(anyOf: certificateSigning, in: .X509ExtensionID.keyUsage) else {
            return "has a key usage that lacks keyCertSign"
        }
        let basicConstraints = try? certificate.extensions.basicConstraints
        let isMarked = basicConstraints != nil && basicConstraints != .notCertificateAuthority
        // Only a root from before extensions existed may sign without being marked as an authority.
        guard isMarked || (certificate.version == .v1 && isLast && certificate.isSelfIssued) else {
            return "is not marked as a CA"
        }
        guard let constraints = try? certificate.extensions.nameConstraints else { return nil }
        return problem(with: constraints, server: own, intermediates: issued.dropFirst())
    }

    /// Returns why an authority's name constraints reject the certificates below it.
    private static func problem(
        with constraints: NameConstraints, server: Certificate, intermediates: ArraySlice<Certificate>
    ) -> String? {
        // A certificate without DNS names supplies its common names instead. Those can be any text, so keep only the
        // ones that look like host names.
        let hosts = server.hostNames.filter { $0.contains(".") && !$0.contains(" ") }.map(GeneralName.dnsName)
        // RFC 5280 exempts self-issued intermediates.
        let constrained = [server] + intermediates.filter { !$0.isSelfIssued }
        let names = Set(hosts + constrained.flatMap(\.allNames))
        let subtrees = constraints.permittedSubtrees + constraints.excludedSubtrees
        guard names.count * subtrees.count <= maximumNameComparisons else { return "has too many name constraints" }
        return names.first { !$0.satisfies(constraints) }.map { "has name constraints that exclude \($0)" }
    }
}

extension Certificate {
    var validityFailure: ConnectionFailure? {
        if Date() < notValidBefore { return .serverCertificateNotValidYet }
        if Date() > notValidAfter { return .serverCertificateExpired }
        return nil
    }

    func allows(_ usage: ExtendedKeyUsage.Usage) -> Bool {
        guard let value = extensions[oid: .X509ExtensionID.extendedKeyUsage]?.value else { return true }
        return (try? DER.parse(value))?.children.contains { (try? .init(oid: .init(derEncoded: $0))) == usage } == true
    }

    fileprivate var allNames: [GeneralName] {
        (subject.isEmpty ? [] : [.directoryName(subject)])
            + subject.values(of: .RDNAttributeType.emailAddress).map(GeneralName.rfc822Name) + (alternativeNames ?? [])
    }
}
#endif
