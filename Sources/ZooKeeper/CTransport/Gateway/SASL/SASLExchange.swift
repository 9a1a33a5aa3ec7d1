/// The client side of one SASL exchange. It computes the tokens, and performs no I/O with the ZooKeeper server.
protocol SASLExchange: AnyObject {
    /// Whether the server has proved its identity, so that the client needs no further token from it.
    var isComplete: Bool { get }

    /// Returns the first token. With Kerberos, this call blocks until the KDC has responded.
    func start() throws(ConnectionFailure) -> [UInt8]

    /// Returns the response to a token from the server, or `nil` if the exchange is complete and needs none.
    func respond(to challenge: [UInt8]) throws(ConnectionFailure) -> [UInt8]?

    /// Returns the failure to report after the server has responded with an error.
    func handleRejection() -> ConnectionFailure
}

/// Creates the SASL exchanges of one session.
enum SASLAuthenticator: Sendable {
    case digestMD5(user: String, password: String, CyrusSASL)
    case kerberos(SASL.KerberosServer, KerberosLogin)

    /// - Throws: ``ZooKeeperError/Code/libraryMissing``.
    init(_ settings: SASL) throws(ZooKeeperError) {
        switch settings.mechanism {
        case .digestMD5(let user, let password): self = .digestMD5(user: user, password: password, try .shared())
        case .kerberos(let server): self = .kerberos(server, KerberosLogin(try .shared()))
        }
    }

    func makeExchange(host: String) throws(ConnectionFailure) -> any SASLExchange {
        switch self {
        case .digestMD5(let user, let password, let library):
            try DigestExchange(user: user, password: password, library: library)
        case .kerberos(let server, let login): KerberosExchange(with: server, host: host, login: login)
        }
    }
}

extension ConnectionFailure {
    /// A server reports success even if it has not authenticated the client, so only its tokens count.
    static func incompleteExchange(_ mechanism: String) -> Self {
        .sasl(
            "the server did not complete SASL \(mechanism): check the credentials, and that the server's JAAS "
                + "configuration has a 'Server' section for this mechanism")
    }

    static func unprovenServer(_ mechanism: String, reason: String) -> Self {
        .sasl("the server could not prove its identity in SASL \(mechanism) (\(reason)): check the server's address")
    }
}
