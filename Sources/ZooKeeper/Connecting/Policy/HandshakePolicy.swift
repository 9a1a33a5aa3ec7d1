/// Decides when failures of TLS or SASL end a session.
///
/// A session that has never connected ends as soon as every server has failed and one of the failures has a code, so
/// that its callers learn the cause.
///
/// An established session survives TLS failures like any outage, because a certificate may be replaced in time. SASL
/// failures are different. A server renews the session before it authenticates the connection, so a client that kept
/// retrying would keep its locks indefinitely without being able to use or release them.
struct HandshakePolicy {
    /// How long to delay the next attempt after a server has twice failed a handshake. A transport would otherwise start
    /// 25 handshakes a second.
    static let retryDelay = Duration.milliseconds(500)

    /// The latest failure for each server since the last successful connection.
    private(set) var failures: [ServerRoute: ConnectionFailure] = [:]
    /// The number of successful connections.
    private(set) var connectionCount = 0
    /// When a failed attempt first renewed the session since the last successful connection.
    private var firstRenewal: Uptime?

    mutating func recordSuccess() {
        connectionCount += 1
        failures = [:]
        firstRenewal = nil
    }

    /// Forgets the failures of servers that the session no longer uses.
    mutating func forgetFailures(where isRemoved: (ServerRoute) -> Bool) {
        failures = failures.filter { !isRemoved($0.key) }
    }

    /// Records a failed attempt, and returns the code with which to end the session, if it must end.
    ///
    /// - Parameters:
    ///   - renewedSession: Whether the server had accepted the session before the attempt failed.
    ///   - untried: The servers that are not known to have failed in another way.
    mutating func record(
        _ failure: ConnectionFailure, renewedSession: Bool, at now: Uptime, untried: [ServerRoute],
        sessionTimeout: Duration
    ) -> ZooKeeperError.Code? {
        failures[failure.route] = failure
        if renewedSession {
            let first = firstRenewal ?? now
            firstRenewal = first
            // The servers keep the session for one more timeout, which must end within two timeouts of the first failure.
            if connectionCount > 0, now - first >= sessionTimeout / 2 { return .authenticationFailed }
        }
        guard untried.allSatisfy({ failures[$0] != nil }) else { return nil }
        let codes = failures.sorted { $0.key < $1.key }.compactMap(\.value.code)
        // A server that closes connections may be starting or overloaded, and may then accept this client.
        if connectionCount == 0 { return failures.values.contains(where: \.isUnansweredHandshake) ? nil : codes.first }
        return firstRenewal != nil && codes.contains(.authenticationFailed) ? .authenticationFailed : nil
    }
}
