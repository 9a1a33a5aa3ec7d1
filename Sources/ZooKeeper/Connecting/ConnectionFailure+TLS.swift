/// The causes of TLS failures, which both transports report in the same words.
extension ConnectionFailure {
    /// The most characters of a certificate's subject or issuer that a message quotes.
    static let maximumNameLength = 120

    static let serverCertificateNotValidYet = tls(
        "the server's certificate or one of its issuers is not valid yet: check this machine's clock")
    static let serverCertificateExpired = tls(
        "the server's certificate or one of its issuers has expired: renew it, or check this machine's clock")
    static let serverCertificateHasWeakHash = tls(
        "the server's certificate or one of its issuers is signed with a weak hash such as SHA-1: reissue it with SHA-256"
    )

    static func serverCertificateHasWeakKey(_ reason: String) -> Self {
        .tls("the key of the server's certificate or of an issuer is too weak (\(reason)): replace it")
    }

    static func invalidServerCertificate(_ reason: String) -> Self {
        .tls("the server's certificate is not valid (\(reason.abbreviated(to: 300))): replace it")
    }

    static func damagedExtension(in subject: String) -> Self {
        .invalidServerCertificate("'\(subject)' has a damaged or repeated extension")
    }

    static func serverCertificateDoesNotList(_ host: String) -> Self {
        .tls(
            "the server's certificate is not valid for the host name '\(host)': connect with a name that the certificate "
                + "lists, or reissue the certificate")
    }

    /// - Parameter issuer: The subject of the missing certificate, if it is known.
    static func unknownAuthority(_ reason: String, issuer: String?, isChainComplete: Bool, _ settings: TLS) -> Self {
        let store = settings.authorityFile.isEmpty ? "the system's trust store" : settings.authorityFile
        let issuer = issuer.map { "'\($0)'" } ?? "its issuer"
        // The client cannot tell whether an issuer that it has never seen is a root.
        let remedy =
            isChainComplete
            ? "\(store) does not contain the certificate of \(issuer), so specify an authority file that does"
            : "the certificate of \(issuer) is neither sent by the server nor in \(store), or has another key there. "
                + "If it is an intermediate, add it to the chain in the server's key store. If it is a root, specify an "
                + "authority file that contains it"
        return .tls("the server's certificate is signed by an unknown authority (\(reason)): \(remedy)")
    }

    /// The properties of a client's certificate that can explain why a server has rejected it.
    struct ClientCertificate: Sendable {
        var subject: String
        var allowsClientAuthentication: Bool
        var isExpired: Bool
    }

    /// Returns the failure for a TLS error other than an invalid certificate of the server.
    ///
    /// - Parameter alert: The number of the alert that the server has sent, if any.
    static func tls(reason: String, alert: Int?, certificate: ClientCertificate?, _ settings: TLS) -> Self {
        switch alert {
        // These are the alerts about certificates in RFC 8446, section 6.2.
        case 42, 43, 44, 45, 46, 48, 49, 116: .tls(explainRejection(of: certificate, reason, settings))
        case 40 where settings.certificateFile.isEmpty:
            .tls(
                "the server rejected the TLS handshake (\(reason)): it may require a client certificate, or support none "
                    + "of this client's cipher suites")
        default:
            .tls(
                "TLS failed (\(reason)): check that this is the server's secureClientPort, and that it supports TLS 1.2 "
                    + "or later")
        }
    }

    private static func explainRejection(of certificate: ClientCertificate?, _ reason: String, _ settings: TLS)
        -> String
    {
        guard let certificate else {
            return "the server requires a client certificate (\(reason)): configure a certificate and its key"
        }
        let rejection =
            "the server rejected the client certificate '\(certificate.subject)' in \(settings.certificateFile)"
        guard certificate.allowsClientAuthentication else {
            return "\(rejection), whose extended key usage lacks clientAuth: use a certificate that is not only for "
                + "serverAuth"
        }
        return certificate.isExpired
            ? "\(rejection), which has expired: renew it"
            : "\(rejection) (\(reason)): check that the server's trust store contains its authority"
    }

    /// This failure, explained as one in which the server closed the connection before it had sent anything.
    ///
    /// A port without TLS takes the start of a handshake for the length of a huge packet, and closes the connection. A
    /// healthy server or a proxy can do the same, so the result has no code.
    var asUnansweredHandshake: Self {
        Self(
            number: number, isEndOfStream: isEndOfStream,
            explanation:
                "the server closed the connection without responding to the TLS handshake: check its limits on "
                + "connections and handshakes, that any proxy in front of it can reach it, and that the port uses TLS")
    }
}
