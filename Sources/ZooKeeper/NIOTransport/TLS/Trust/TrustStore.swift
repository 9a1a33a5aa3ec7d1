#if NIOTransport
import SwiftASN1
import X509

/// The trusted certificates. It proposes the chains that could link a server to one of them, and verifies nothing.
struct TrustStore: Sendable {
    /// The chains to verify, each of which starts with the server's certificate and ends with a trusted one.
    struct Candidates {
        var chains: [[Certificate]] = []
        /// The last certificate for which an issuer was sought.
        var top: Certificate
        /// Why a certificate that might have completed a chain is unusable.
        var failure: ConnectionFailure?
    }

    private static let maximumChainLength = 16

    private let bySubject: [[Set<[UInt8]>]: [EncodedCertificate]]
    /// Whether a certificate is trusted even if it is not a root. The system's store may only supply intermediates.
    private let trustsIntermediates: Bool

    init(_ certificates: [EncodedCertificate], trustsIntermediates: Bool) {
        bySubject = Dictionary(grouping: certificates, by: \.subject.comparisonKey)
        self.trustsIntermediates = trustsIntermediates
    }

    subscript(subject: X509.DistinguishedName) -> [EncodedCertificate] { bySubject[subject.comparisonKey] ?? [] }

    /// Builds a path upwards from the server's certificate, and proposes a chain wherever a trusted issuer could end
    /// it. The path follows one issuer for each certificate, as OpenSSL does.
    func candidates(for own: EncodedCertificate, sentWith others: [EncodedCertificate]) throws(ConnectionFailure)
        -> Candidates
    {
        var path = [try own.decoded()]
        var result = Candidates(top: path[0])
        /// Returns the entries that could extend the path, and records a failure if one cannot be decoded.
        func issuers(among entries: [EncodedCertificate]) -> [(entry: EncodedCertificate, certificate: Certificate)] {
            entries.compactMap { entry in
                do throws(ConnectionFailure) {
                    let certificate = try entry.decoded()
                    return result.top.identifies(issuer: certificate) && !path.contains(certificate)
                        ? (entry, certificate) : nil
                } catch {
                    result.failure = error
                    return nil
                }
            }
        }
        let maximumSentCertificates = 2 * Self.maximumChainLength
        let sent = TrustStore(Array(others.prefix(maximumSentCertificates)), trustsIntermediates: false)
        let isTrustedItself = self[own.subject].contains { $0.bytes == own.bytes && trusts($0, path[0]) }
        if isTrustedItself { result.chains = [path] }
        while path.count < Self.maximumChainLength, !result.top.isRoot {
            let stored = issuers(among: self[result.top.issuer])
            let deniedKeys = stored.filter { $0.entry.isTrustedForServers == false }.map(\.certificate.publicKey)
            if !deniedKeys.isEmpty {
                result.failure = .invalidServerCertificate(
                    "'\(result.top.issuer.text)' is marked as not trusted for servers")
            }
            let allowed = stored.filter { !deniedKeys.contains($0.certificate.publicKey) }
            let trusted = allowed.filter(trusts).map(\.certificate)
            result.chains += trusted.map { path + [$0] }

            // A server cannot replace a trusted issuer with a less restricted copy, unless that issuer has expired.
            let trustedAndCurrent = trusted.filter { $0.validityFailure == nil }
            let issuersInPath = path.dropFirst()
            let excludedKeys = deniedKeys + (issuersInPath + trustedAndCurrent).map(\.publicKey)
            let sentIssuers = issuers(among: sent[result.top.issuer])
            let storedIntermediates = stored.filter { !trusts($0.entry, $0.certificate) }
            let intermediates = (sentIssuers + storedIntermediates).map(\.certificate).filter {
                !excludedKeys.contains($0.publicKey)
            }
            let currentIntermediate = intermediates.first { $0.validityFailure == nil }
            guard let issuer = currentIntermediate ?? intermediates.first else { break }
            path.append(issuer)
            result.top = issuer
        }
        return result
    }

    private func trusts(_ entry: EncodedCertificate, _ certificate: Certificate) -> Bool {
        entry.isTrustedForServers
            ?? (trustsIntermediates || certificate.isRoot)
    }
}

extension Certificate {
    fileprivate var isRoot: Bool { isSelfIssued && identifies(issuer: self) }

    /// Returns `false` if this certificate's authority key identifier specifies another issuer.
    func identifies(issuer: Certificate) -> Bool {
        guard let wanted = try? extensions.authorityKeyIdentifier else { return true }
        let actual = (try? issuer.extensions.subjectKeyIdentifier)?.keyIdentifier
        return (wanted.keyIdentifier == nil || actual == nil || wanted.keyIdentifier == actual)
            && [nil, issuer.serialNumber].contains(wanted.authorityCertSerialNumber)
    }
}
#endif
