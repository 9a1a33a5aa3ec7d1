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
    ///   - servers: All servers that the session can try. Despite the label, they include those that have failed.
    mutating func record(
        _ failure: ConnectionFailure, renewedSession: Bool, at now: Uptime, untried servers: [ServerRoute],
        sessionTimeout: Duration
    ) -> ZooKeeperError.Code? {
        failures[failure.route] = failure
        let isEstablished = connectionCount > 0
        if renewedSession {
            let first = firstRenewal ?? now
            firstRenewal = first
            // Such attempts keep the session's locks alive although it cannot use them. The session must expire within
            // two timeouts of the first failure, and the servers keep it for one timeout after its last renewal.
            // Stopping after half a timeout leaves a margin.
            if isEstablished, now - first >= sessionTimeout / 2 { return .authenticationFailed }
        }
        let hasEveryServerFailed = servers.allSatisfy { failures[$0] != nil }
        guard hasEveryServerFailed else { return nil }
        return isEstablished ? codeThatEndsEstablishedSession : codeThatEndsNewSession
    }

    /// A new session ends with a failure that retrying cannot fix, so that its callers learn the cause.
    private var codeThatEndsNewSession: ZooKeeperError.Code? {
        // A server that closes connections may be starting or overloaded, and may then accept this client.
        if failures.values.contains(where: \.isUnansweredHandshake) { return nil }
        return failures.sorted { $0.key < $1.key }.compactMap(\.value.code).first
    }

    /// When every server has failed, an established session ends only if an authentication has failed and an attempt
    /// has renewed the session, because retrying would then keep its locks indefinitely. Attempts that do not renew the
    /// session keep no lock, and it may still be resumed.
    private var codeThatEndsEstablishedSession: ZooKeeperError.Code? {
        let hasBeenRenewed = firstRenewal != nil
        let hasFailedAuthentication = failures.values.contains { $0.code == .authenticationFailed }
        return hasBeenRenewed && hasFailedAuthentication ? .authenticationFailed : nil
    }
}
