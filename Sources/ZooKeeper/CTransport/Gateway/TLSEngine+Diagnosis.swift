internal import CZooKeeper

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
        guard let chain = library.SSL_get0_verified_chain(connection) else { return [] }
        return (0..<max(0, library.OPENSSL_sk_num(chain))).compactMap { summary(library.OPENSSL_sk_value(chain, $0)) }
    }

    var clientCertificate: CertificateSummary? { summary(library.SSL_get_certificate(connection)) }

    func explain(_ failure: OpenSSL.Failure) -> ConnectionFailure {
        let verdict = library.SSL_get_verify_result(connection)
        if verdict != 0 { return .tls(explain(verdict: verdict)) }
        switch failure.alert {
        // These are the alerts about certificates in RFC 8446, section 6.2.
        case 42, 43, 44, 45, 46, 48, 49, 116: return .tls(explainRejectedCertificate(failure.reason))
        case 40 where settings.certificateFile.isEmpty:
            return .tls(
                "the server rejected the TLS handshake (\(failure.reason)): it may require a client certificate, or "
                    + "support none of this client's cipher suites")
        default:
            return .tls(
                "TLS failed (\(failure.reason)): check that this is the server's secureClientPort, and that it "
                    + "supports TLS 1.2 or later")
        }
    }

    /// - Parameter verdict: One of the `X509_V_ERR` constants in `<openssl/x509_vfy.h>`.
    private func explain(verdict: Int) -> String {
        let reason = library.X509_verify_cert_error_string(verdict).map { String(cString: $0) } ?? "error \(verdict)"
        switch verdict {
        case 2, 7, 18, 19, 20, 21:
            let store = settings.authorityFile.isEmpty ? "the system's trust store" : settings.authorityFile
            return "the server's certificate is signed by an unknown authority (\(reason)): \(store) does not contain "
                + "its root certificate, so specify an authority file that does"
        case 9: return "the server's certificate or one of its issuers is not valid yet: check this machine's clock"
        case 10:
            return "the server's certificate or one of its issuers has expired: renew it, or check this machine's clock"
        case 62, 64:
            return "the server's certificate is not valid for the host name '\(host)': connect with a name that the "
                + "certificate lists, or reissue the certificate"
        default: return "the server's certificate is not valid (\(reason)): replace it"
        }
    }

    private func explainRejectedCertificate(_ reason: String) -> String {
        guard let certificate = clientCertificate else {
            return "the server requires a client certificate (\(reason)): configure a certificate and its key"
        }
        let rejection = "the server rejected the client certificate in \(settings.certificateFile)"
        return certificate.remainingValidity < .zero
            ? "\(rejection), which has expired: renew it"
            : "\(rejection) (\(reason)): check that the server's trust store contains its authority"
    }

    private func summary(_ certificate: OpaquePointer?) -> CertificateSummary? {
        var (days, seconds): (Int32, Int32) = (0, 0)
        guard let certificate,
            library.ASN1_TIME_diff(&days, &seconds, nil, library.X509_get0_notAfter(certificate)) == 1,
            let text = library.BIO_new(library.BIO_s_mem())
        else { return nil }
        defer { _ = library.BIO_free(text) }
        // `XN_FLAG_RFC2253`, without the escaping of non-ASCII characters.
        _ = library.X509_NAME_print_ex(text, library.X509_get_subject_name(certificate), 0, 0x111_0313)
        return CertificateSummary(
            subject: String(decoding: library.drain(text), as: UTF8.self).sanitized,
            remainingValidity: .seconds(Int64(days) * 86_400 + Int64(seconds)))
    }
}
