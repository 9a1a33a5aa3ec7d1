internal import ZooKeeper

/// What a client's SASL and TLS handshakes would prove to a real server. The in-memory ensemble performs neither.
struct MemoryLogin: Sendable {
    /// The SASL user. Any password is accepted.
    var identity: Identity?
    /// Whether a real server would derive a further identity from a Kerberos ticket or a certificate.
    var hasUnknownIdentity: Bool = false

    /// Adds this ensemble's limit to an error that a real server might not return.
    func explaining(_ error: TransportError) -> TransportError {
        guard error.code == .invalidACL || (error.code == .notAuthorized && hasUnknownIdentity) else { return error }
        var error = error
        error.detail =
            "\(error.code.advice). MemoryEnsemble has no scheme 'x509', and cannot know the identity that Kerberos or a "
            + "certificate proves; for those, test with SASL.digestMD5 or a TestServer"
        return error
    }
}

extension MemoryLogin {
    init(_ configuration: ZooKeeperClient.Configuration) {
        identity = configuration.sasl?.user.map { Identity(scheme: "sasl", id: $0) }
        let usesKerberos = configuration.sasl != nil && identity == nil
        hasUnknownIdentity = usesKerberos || configuration.tls?.certificateFile.isEmpty == false
    }
}
