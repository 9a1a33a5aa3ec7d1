#if NIOTransport
import Crypto
import SwiftASN1
import X509
import _CryptoExtras

/// Restates a chain in the subset of X.509 that swift-certificates implements, so that it can validate the chain.
///
/// Private authorities use three features outside that subset: RSA-PSS signatures, issuer names that differ in string
/// type or case, and constraints on other names than hosts, which ``ChainRestrictions`` enforces instead. Each
/// certificate is copied with a temporary key, and a copy is signed only if the original's signature is valid.
enum EquivalentChain {
    /// Returns `nil` if the chain has none of these features, or has an invalid signature.
    static func make(from chain: [Certificate]) -> [Certificate]? {
        let links = zip(chain, chain.dropFirst())
        guard
            links.contains(where: {
                $0.declaredAlgorithm == .rsaPSS || $0.issuer != $1.subject || supportedConstraints(of: $1) != nil
            }),
            hasValidSignatures(chain)
        else { return nil }
        let keys = chain.map { _ in Certificate.PrivateKey(Curve25519.Signing.PrivateKey()) }
        return try? chain.enumerated().map { index, original in
            let issuer = min(index + 1, chain.count - 1)
            var extensions = original.extensions
            if let constraints = supportedConstraints(of: original) {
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

    /// Returns `nil` if swift-certificates can evaluate all of the certificate's name constraints.
    private static func supportedConstraints(of certificate: Certificate) -> NameConstraints? {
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
        guard certificate.declaredAlgorithm == .rsaPSS, let key = _RSA.Signing.PublicKey(issuer.publicKey) else {
            return issuer.publicKey.isValidSignature(certificate.signature, for: certificate)
        }
        let signature = _RSA.Signing.RSASignature(rawRepresentation: certificate.signature.rawRepresentation)
        func isValid(with hash: (some HashFunction).Type) -> Bool {
            key.isValidSignature(signature, for: hash.hash(data: certificate.tbsCertificateBytes), padding: .PSS)
        }
        return isValid(with: SHA256.self) || isValid(with: SHA384.self) || isValid(with: SHA512.self)
    }
}
#endif
