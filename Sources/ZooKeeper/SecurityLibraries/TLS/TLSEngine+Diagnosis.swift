#if canImport(Glibc)
internal import CZooKeeperSupport

/// The identity and remaining validity of a certificate.
package struct CertificateSummary: Hashable, Sendable {
    /// The subject in the format of RFC 2253, such as `CN=alice,O=Shop`.
    package var subject: String
    /// The time until the certificate expires, which is negative if it has expired.
    package var remainingValidity: Duration

    package init(subject: String, remainingValidity: Duration) {
        self.subject = subject
        self.remainingValidity = remainingValidity
    }
}

/// Explains failures, and describes the certificates of a connection.
extension TLSEngine {
    /// The server's certificate followed by its issuers. This is empty before the handshake.
    var serverCertificates: [CertificateSummary] {
        library.elements(of: library.SSL_get0_verified_chain(connection)).compactMap(summary)
    }

    var clientCertificate: CertificateSummary? { summary(library.SSL_get_certificate(connection)) }

    func explain(_ failure: OpenSSL.Failure) -> ConnectionFailure {
        let verdict = library.SSL_get_verify_result(connection)
        let noVerificationError = 0
        guard verdict == noVerificationError else {
            return library.explain(
                verdict: verdict, sent: library.SSL_get_peer_cert_chain(connection),
                chain: library.SSL_get0_verified_chain(connection), host: host, settings)
        }
        // The server's certificate is not the cause, so the client's may be.
        let clientAuthOrAnyUsage: UInt32 = 0x102
        let certificate = clientCertificate.map {
            let usage = library.X509_get_extended_key_usage(library.SSL_get_certificate(connection))
            return ConnectionFailure.ClientCertificate(
                subject: $0.subject, allowsClientAuthentication: usage & clientAuthOrAnyUsage != 0,
                isExpired: $0.remainingValidity < .zero)
        }
        return .tls(reason: failure.reason, alert: failure.alert, certificate: certificate, settings)
    }

    private func summary(_ certificate: OpaquePointer?) -> CertificateSummary? {
        var days: Int32 = 0
        var seconds: Int32 = 0
        guard let certificate,
            library.ASN1_TIME_diff(&days, &seconds, nil, library.X509_get0_notAfter(certificate)) == 1
        else { return nil }
        return CertificateSummary(
            subject: library.text(of: library.X509_get_subject_name(certificate)),
            remainingValidity: .seconds(Int64(days) * 86_400 + Int64(seconds)))
    }
}
#endif
