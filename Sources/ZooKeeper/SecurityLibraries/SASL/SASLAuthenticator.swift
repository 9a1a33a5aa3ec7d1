#if canImport(Glibc)
/// Creates the SASL exchanges of one session.
enum SASLAuthenticator: Sendable {
    case digestMD5(user: String, password: String, CyrusSASL)
    case kerberos(KerberosLogin)

    /// - Throws: ``ZooKeeperError/Code/libraryMissing``.
    init(_ settings: SASL) throws(ZooKeeperError) {
        switch settings.mechanism {
        case .digestMD5(let user, let password): self = .digestMD5(user: user, password: password, try .shared())
        case .kerberos(let server, let client):
            let scope = settings.scope ?? SASLScope()
            self = .kerberos(KerberosLogin(try .shared(), server: server, principal: client, scope: scope))
        }
    }

    func makeExchange(host: String) throws(ConnectionFailure) -> any SASLExchange {
        switch self {
        case .digestMD5(let user, let password, let library):
            try DigestExchange(user: user, password: password, library: library)
        case .kerberos(let login): KerberosExchange(host: host, login: login)
        }
    }
}
#endif
