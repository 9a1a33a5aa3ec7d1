internal import ZooKeeper

/// What a client's SASL and TLS handshakes would prove to a real server. The in-memory ensemble performs neither.
struct MemoryLogin: Sendable {
    /// The SASL user. Any password is accepted.
    var identity: Identity?
    /// Whether a real server would derive a further identity from a Kerberos ticket or a certificate.
    var hasUnknownIdentity: Bool = false

    /// Marks an error that a real server might not return, so that its description names this ensemble's limit.
    func marking(_ error: TransportError) -> TransportError {
        var error = error
        error.lacksIdentity = hasUnknownIdentity && (error.code == .invalidACL || error.code == .notAuthorized)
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
