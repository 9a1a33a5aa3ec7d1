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
        library.certificates(in: library.SSL_get0_verified_chain(connection)).compactMap(summary)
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
        case 2, 7, 18, 19, 20, 21: return explainUnknownAuthority(reason, isChainComplete: [18, 19].contains(verdict))
        case 9: return "the server's certificate or one of its issuers is not valid yet: check this machine's clock"
        case 10:
            return "the server's certificate or one of its issuers has expired: renew it, or check this machine's clock"
        case 62, 64:
            return "the server's certificate is not valid for the host name '\(host)': connect with a name that the "
                + "certificate lists, or reissue the certificate"
        case 66, 67: return "the key of the server's certificate or of an issuer is too weak (\(reason)): replace it"
        case 68:
            return
                "the server's certificate or one of its issuers is signed with a weak hash such as SHA-1: reissue it "
                + "with SHA-256"
        default: return "the server's certificate is not valid (\(reason)): replace it"
        }
    }

    private func explainUnknownAuthority(_ reason: String, isChainComplete: Bool) -> String {
        let store = settings.authorityFile.isEmpty ? "the system's trust store" : settings.authorityFile
        let last = library.certificates(in: library.SSL_get_peer_cert_chain(connection)).last
        let issuer = last.map { "'\(text(of: library.X509_get_issuer_name($0)))'" } ?? "its issuer"
        // The client cannot tell whether an issuer that it has never seen is a root.
        let remedy =
            isChainComplete
            ? "\(store) does not contain the certificate of \(issuer), so specify an authority file that does"
            : "the certificate of \(issuer) is neither sent by the server nor in \(store), or has another key there. If it is an intermediate, add it "
                + "to the chain in the server's key store. If it is a root, specify an authority file that contains it"
        return "the server's certificate is signed by an unknown authority (\(reason)): \(remedy)"
    }

    private func explainRejectedCertificate(_ reason: String) -> String {
        guard let certificate = clientCertificate else {
            return "the server requires a client certificate (\(reason)): configure a certificate and its key"
        }
        let rejection =
            "the server rejected the client certificate '\(certificate.subject)' in \(settings.certificateFile)"
        let clientAuthOrAnyUsage: UInt32 = 0x102
        guard library.X509_get_extended_key_usage(library.SSL_get_certificate(connection)) & clientAuthOrAnyUsage != 0
        else {
            return "\(rejection), whose extended key usage lacks clientAuth: use a certificate that is not only for "
                + "serverAuth"
        }
        return certificate.remainingValidity < .zero
            ? "\(rejection), which has expired: renew it"
            : "\(rejection) (\(reason)): check that the server's trust store contains its authority"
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
