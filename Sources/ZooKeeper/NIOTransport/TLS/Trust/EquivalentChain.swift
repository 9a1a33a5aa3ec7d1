#if NIOTransport
import Crypto
import SwiftASN1
import X509
import _CryptoExtras

/// Restates a chain in the subset of X.509 that swift-certificates implements, so that it can validate the chain.
///
/// Private authorities use two features outside that subset: RSA-PSS signatures, and constraints on other names than
/// hosts, which ``ChainRestrictions`` enforces instead. Each certificate is copied with a temporary key, and a copy is
/// signed only if the original's signature is valid.
enum EquivalentChain {
    /// Copies the chain with temporary keys, and without the signatures and name constraints that swift-certificates
    /// cannot evaluate. Returns `nil` if the chain has neither of those, or has an invalid signature.
    static func make(from chain: [Certificate]) -> [Certificate]? {
        let links = zip(chain, chain.dropFirst())
        let needsCopy = links.contains { issued, issuer in
            // Decoding relabels a signature whose algorithm swift-certificates lacks.
            issued.isRelabelled || hasUnsupportedConstraints(issuer)
        }
        guard needsCopy, hasValidSignatures(chain) else { return nil }
        let keys = chain.map { _ in Certificate.PrivateKey(Curve25519.Signing.PrivateKey()) }
        return try? chain.enumerated().map { index, original in
            // The last copy signs itself.
            let issuer = min(index + 1, chain.count - 1)
            var extensions = original.extensions
            if let constraints = reducedConstraints(of: original) {
                let isEmpty = constraints.permittedSubtrees.isEmpty && constraints.excludedSubtrees.isEmpty
                extensions[oid: .X509ExtensionID.nameConstraints] =
                    isEmpty ? nil : try .init(constraints, critical: true)
            }
            return try Certificate(
                version: original.version, serialNumber: original.serialNumber, publicKey: keys[index].publicKey,
                notValidBefore: original.notValidBefore, notValidAfter: original.notValidAfter,
                issuer: chain[issuer].subject,
                subject: original.subject, extensions: extensions, issuerPrivateKey: keys[issuer])
        }
    }

    private static func hasUnsupportedConstraints(_ certificate: Certificate) -> Bool {
        reducedConstraints(of: certificate) != nil
    }

    /// Returns the name constraints that swift-certificates can evaluate, or `nil` if the certificate has no others.
    private static func reducedConstraints(of certificate: Certificate) -> NameConstraints? {
        guard let all = try? certificate.extensions.nameConstraints else { return nil }
        let supported = NameConstraints(
            permittedSubtrees: all.permittedSubtrees.filter(\.isSupportedByVerifier),
            excludedSubtrees: all.excludedSubtrees.filter(\.isSupportedByVerifier))
        return supported == all ? nil : supported
    }

    static func hasValidSignatures(_ chain: [Certificate]) -> Bool {
        zip(chain, chain.dropFirst()).reversed().allSatisfy(isSigned)
    }

    private static func isSigned(_ certificate: Certificate, by issuer: Certificate) -> Bool {
        guard certificate.isRelabelled else {
            return issuer.publicKey.isValidSignature(certificate.signature, for: certificate)
        }
        return hasValidPSSSignature(certificate, by: issuer)
    }

    /// See RFC 4055, section 3.1. The only supported mask uses the same hash, and the only salt is as long as the hash.
    private static func hasValidPSSSignature(_ certificate: Certificate, by issuer: Certificate) -> Bool {
        let rsaPSS: ASN1ObjectIdentifier = "1.2.840.113549.1.1.10"
        let mgf1: ASN1ObjectIdentifier = "1.2.840.113549.1.1.8"
        guard let key = _RSA.Signing.PublicKey(issuer.publicKey), certificate.declaredAlgorithm?.kind == rsaPSS,
            let parameters = certificate.declaredAlgorithm?[1]
        else { return false }
        // The parameters are the hash, the mask, the length of the salt and an optional trailer, each within a tag.
        let tags = parameters.children.map(\.identifier.tagNumber)
        guard [[0, 1, 2], [0, 1, 2, 3]].contains(tags) else { return false }
        let hash = parameters[0, 0]?.kind
        let mask = parameters[1, 0]?.kind
        let maskHash = parameters[1, 0, 1]?.kind
        let saltLength = parameters[2, 0]?.integer
        let hasStandardTrailer = parameters[3] == nil || parameters[3, 0]?.integer == 1
        guard mask == mgf1, maskHash == hash, hasStandardTrailer else { return false }
        let signature = _RSA.Signing.RSASignature(rawRepresentation: certificate.signature.rawRepresentation)
        func isValid<Hash: HashFunction>(with _: Hash.Type, _ identifier: ASN1ObjectIdentifier) -> Bool {
            hash == identifier && saltLength == Hash.Digest.byteCount
                && key.isValidSignature(signature, for: Hash.hash(data: certificate.tbsCertificateBytes), padding: .PSS)
        }
        return isValid(with: SHA256.self, "2.16.840.1.101.3.4.2.1")
            || isValid(with: SHA384.self, "2.16.840.1.101.3.4.2.2")
            || isValid(with: SHA512.self, "2.16.840.1.101.3.4.2.3")
    }
}
#endif
