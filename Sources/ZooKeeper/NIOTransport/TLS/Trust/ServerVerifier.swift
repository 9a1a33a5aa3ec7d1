#if NIOTransport
import SwiftASN1
import X509

/// Decides whether to trust a server on a system without OpenSSL. It does so only if swift-certificates validates a
/// chain, and the package's own ``ChainRestrictions`` do not reject that chain.
///
/// Do not add features. A change should only make it shorter, or make it reject more of what OpenSSL rejects.
struct ServerVerifier: Sendable {
    /// Lets these extensions be critical. Like OpenSSL, the client ignores certificate policies and revocation lists.
    private struct KnownExtensions: VerifierPolicy {
        static let all: [ASN1ObjectIdentifier] =
            [15, 17, 19, 30, 31, 32, 33, 36, 37, 54].map { [2, 5, 29, $0] } + [ChainRestrictions.netscapeType]

        var verifyingCriticalExtensions: [ASN1ObjectIdentifier] { Self.all }

        func chainMeetsPolicyRequirements(chain: UnverifiedCertificateChain) -> PolicyEvaluationResult { .meetsPolicy }
    }

    /// Finds issuers whose names differ in string type or case.
    private struct Issuers: CustomCertificateStore {
        var certificates: ArraySlice<Certificate>

        subscript(subject: X509.DistinguishedName) -> [Certificate]? {
            certificates.filter { $0.subject.comparisonKey == subject.comparisonKey }
        }

        func contains(_ certificate: Certificate) -> Bool { certificates.contains(certificate) }
        mutating func append(contentsOf others: some Sequence<Certificate>) { certificates += others }
    }

    let store: TrustStore
    let settings: TLS
    let host: TLSHostName

    /// Returns only if the server that has sent these certificates is trusted.
    func verify(_ encodings: [[UInt8]]) async throws(ConnectionFailure) {
        guard let own = encodings.first.flatMap(EncodedCertificate.init) else { throw .unsupported("its encoding") }
        let candidates = try store.candidates(
            for: own, sentWith: encodings.dropFirst().compactMap(EncodedCertificate.init))
        var failure: ConnectionFailure?
        for chain in candidates.chains {
            // The later checks can be slow, so an untrusted server must not reach them.
            guard EquivalentChain.hasValidSignatures(chain) else {
                failure = failure ?? Self.explainSignatures(of: chain)
                continue
            }
            if let restriction = ChainRestrictions.failure(of: chain) {
                failure = failure ?? restriction
                continue
            }
            // If swift-certificates cannot evaluate a signature or a name constraint, it validates a copy without them.
            // The checks above have covered both.
            switch await Self.validate(EquivalentChain.make(from: chain) ?? chain) {
            case .validCertificate:
                guard settings.verifiesHostName else { return }
                guard host.isListed(in: chain[0]) else { throw .serverCertificateDoesNotList(host.text) }
                // The validation has compared the constraints only with the certificate's names, but a wildcard among
                // those can cover an excluded host.
                for authority in chain.dropFirst() {
                    try authority.dnsConstraints.check(host) { authority.subject.text }
                }
                return
            case .couldNotValidate(let violations): failure = failure ?? Self.explain(violations.first, chain)
            }
        }
        throw failure ?? candidates.failure
            ?? .unknownAuthority(
                "no trusted certificate verifies it", issuer: candidates.top.issuer.text,
                isChainComplete: candidates.top.isSelfIssued, settings)
    }

    private static func validate(_ chain: [Certificate]) async -> CertificateValidationResult {
        var verifier = Verifier(rootCertificates: CertificateStore(custom: Issuers(certificates: chain.suffix(1)))) {
            KnownExtensions()
            // A certificate that is trusted itself has no path to validate, and need not be an authority.
            if chain.count > 1 { RFC5280Policy() }
        }
        let intermediates = Issuers(certificates: chain.dropFirst().dropLast())
        return await verifier.validate(leaf: chain[0], intermediates: CertificateStore(custom: intermediates))
    }

    /// Returns why swift-certificates has rejected `chain`, or `nil` if the reason is unknown.
    ///
    /// - Parameter violation: The first one that it has reported. It reports none for an unknown critical extension.
    private static func explain(_ violation: CertificateValidationResult.PolicyFailure?, _ chain: [Certificate])
        -> ConnectionFailure?
    {
        if let violation {
            // The reason can contain the full descriptions of certificates, so shorten each to its subject.
            let reason = violation.chain.reduce("\(violation.policyFailureReason)") {
                $0.replacing("\($1)", with: "'\($1.subject.text)'")
            }
            return .invalidServerCertificate(reason)
        }
        if let unknown = chain.flatMap(\.extensions).first(where: {
            $0.critical && !KnownExtensions.all.contains($0.oid)
        }) {
            return .invalidServerCertificate("its chain has the unknown critical extension \(unknown.oid)")
        }
        return nil
    }

    /// Returns `nil` if the algorithms are supported, so that another key must have made a signature.
    private static func explainSignatures(of chain: [Certificate]) -> ConnectionFailure? {
        if chain.dropLast().contains(where: \.hasWeakSignature) { return .serverCertificateHasWeakHash }
        return chain.dropLast().first(where: \.isRelabelled).map {
            .unsupported(
                "the signature of '\($0.subject.text)', or another key has made it; use SHA-256, SHA-384 or SHA-512, and "
                    + "for RSA-PSS a salt as long as the hash")
        }
    }
}
#endif
