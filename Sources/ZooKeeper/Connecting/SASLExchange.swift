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

#if PORTABLE || !canImport(Glibc)
/// Stands in for the authenticator in builds that cannot load Cyrus SASL or MIT Kerberos.
enum SASLAuthenticator: Sendable {
    init(_ settings: SASL) throws(ZooKeeperError) {
        throw ZooKeeperError(
            .libraryMissing, operation: "connect",
            detail: "SASL needs Cyrus SASL or MIT Kerberos, which only a Linux build with glibc can load. On this "
                + "platform, authenticate with a TLS client certificate or a digest credential")
    }

    func makeExchange(host: String) throws(ConnectionFailure) -> any SASLExchange { switch self {} }
}
#endif

extension ConnectionFailure {
    static let silentKDC = Self(
        number: timedOut.number,
        explanation: "the Kerberos KDC has not responded: check that the KDC in krb5.conf is reachable")

    /// A server reports success even if it has not authenticated the client, so only its tokens count.
    static func incompleteExchange(_ mechanism: String) -> Self {
        .sasl(
            "the server did not complete SASL \(mechanism): check the credentials, and that the server's JAAS "
                + "configuration has a 'Server' section for this mechanism")
    }

    static func unprovenServer(_ mechanism: String, reason: String) -> Self {
        .sasl(
            "the server could not prove its identity in SASL \(mechanism) (\(reason.abbreviated(to: 250))): check the "
                + "server's address")
    }
}
