/// Decides when failures of TLS or SASL end a session.
///
/// A session that has never connected ends as soon as every server has failed, so that its callers learn the cause.
///
/// An established session survives TLS failures like any outage, because a certificate may be replaced in time. SASL
/// failures are different. A server renews the session before it authenticates the connection, so a client that kept
/// retrying would keep its locks indefinitely without being able to use or release them.
struct HandshakePolicy {
    /// The latest failure for each server since the last successful connection.
    private(set) var failures: [String: ConnectionFailure] = [:]
    /// The number of successful connections.
    private(set) var connectionCount = 0
    /// When a failed attempt first renewed the session since the last successful connection.
    private var firstRenewal: Uptime?
    private var firstFailure: Uptime?

    /// How long a failure that may be temporary must persist before it ends a new session.
    private static let gracePeriod = Duration.seconds(2)

    mutating func recordSuccess() {
        connectionCount += 1
        (failures, firstRenewal) = ([:], nil)
    }

    /// Records a failed attempt, and returns the code with which to end the session, if it must end.
    ///
    /// - Parameters:
    ///   - renewedSession: Whether the server had accepted the session before the attempt failed.
    ///   - untried: The servers that are not known to have failed in another way.
    mutating func record(
        _ failure: ConnectionFailure, renewedSession: Bool, at now: Uptime, untried: [String], sessionTimeout: Duration
    ) -> ZooKeeperError.Code? {
        failures[failure.server] = failure
        firstFailure = firstFailure ?? now
        if renewedSession {
            let first = firstRenewal ?? now
            firstRenewal = first
            // The servers keep the session for one more timeout, which must end within two timeouts of the first failure.
            if connectionCount > 0, now - first >= sessionTimeout / 2 { return .authenticationFailed }
        }
        guard untried.allSatisfy({ failures[HostResolver.display($0)] != nil }) else { return nil }
        let isPersistent = now - (firstFailure ?? now) >= Self.gracePeriod
        let codes = failures.filter { isPersistent || !$0.value.mayBeTemporary }.sorted { $0.key < $1.key }
            .compactMap(\.value.code)
        if connectionCount == 0 { return codes.first }
        return firstRenewal != nil && codes.contains(.authenticationFailed) ? .authenticationFailed : nil
    }
}
