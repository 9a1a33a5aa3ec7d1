#if canImport(Glibc)
internal import CZooKeeperSupport

/// The identity and remaining validity of a certificate.
package struct CertificateSummary: Hashable, Sendable {
    /// The subject in the format of RFC 2253, such as `CN=alice,O=Shop`.
    package var subject: String
    /// The time until the certificate expires, which is negative if it has expired.
    package var remainingValidity: Duration

    package init(subject: String, remainingValidity: Duration) {
        (self.subject, self.remainingValidity) = (subject, remainingValidity)
    }
}

/// Explains failures, and describes the certificates of a connection.
extension TLSEngine {
    /// The server's certificate followed by its issuers. This is empty before the handshake.
    var serverCertificates: [CertificateSummary] {
        library.certificates(in: library.SSL_get0_verified_chain(connection)).compactMap(summary)
    }

    var clientCertificate: CertificateSummary? { summary(library.SSL_get_certificate(connection)) }

    func explain(_ failure: OpenSSL.Failure) -> ConnectionFailure {
        let verdict = library.SSL_get_verify_result(connection)
        if verdict != 0 { return explain(verdict: verdict) }
        let clientAuthOrAnyUsage: UInt32 = 0x102
        let certificate = clientCertificate.map {
            let usage = library.X509_get_extended_key_usage(library.SSL_get_certificate(connection))
            return ConnectionFailure.ClientCertificate(
                subject: $0.subject, allowsClientAuthentication: usage & clientAuthOrAnyUsage != 0,
                isExpired: $0.remainingValidity < .zero)
        }
        return .tls(reason: failure.reason, alert: failure.alert, certificate: certificate, settings)
    }

    /// - Parameter verdict: One of the `X509_V_ERR` constants in `<openssl/x509_vfy.h>`.
    private func explain(verdict: Int) -> ConnectionFailure {
        let reason = library.X509_verify_cert_error_string(verdict).map { String(cString: $0) } ?? "error \(verdict)"
        switch verdict {
        case 2, 7, 18, 19, 20, 21:
            let last = library.certificates(in: library.SSL_get_peer_cert_chain(connection)).last
            return .unknownAuthority(
                reason, issuer: last.map { text(of: library.X509_get_issuer_name($0)) },
                isChainComplete: [18, 19].contains(verdict), settings)
        case 9: return .serverCertificateNotValidYet
        case 10: return .serverCertificateExpired
        case 62, 64: return .serverCertificateDoesNotList(host)
        case 66, 67: return .serverCertificateHasWeakKey(reason)
        case 68: return .serverCertificateHasWeakHash
        default: return .invalidServerCertificate(reason)
        }
    }

    private func summary(_ certificate: OpaquePointer?) -> CertificateSummary? {
        var (days, seconds): (Int32, Int32) = (0, 0)
        guard let certificate,
            library.ASN1_TIME_diff(&days, &seconds, nil, library.X509_get0_notAfter(certificate)) == 1
        else { return nil }
        return CertificateSummary(
            subject: text(of: library.X509_get_subject_name(certificate)),
            remainingValidity: .seconds(Int64(days) * 86_400 + Int64(seconds)))
    }

    private func text(of name: UnsafeRawPointer?) -> String {
        guard let text = library.BIO_new(library.BIO_s_mem()) else { return "" }
        defer { _ = library.BIO_free(text) }
        // `XN_FLAG_RFC2253`, without the escaping of non-ASCII characters.
        _ = library.X509_NAME_print_ex(text, name, 0, 0x111_0313)
        return String(decoding: library.drain(text), as: UTF8.self).sanitized
    }
}
#endif
