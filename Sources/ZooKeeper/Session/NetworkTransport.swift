/// A transport that connects to real servers. An in-memory transport has no addresses and does not conform.
protocol NetworkTransport: Transport {
    /// The servers, in the order in which the transport would try them.
    var targets: [ServerTarget] { get }

    /// The server of the established connection.
    var connectedTarget: ServerTarget? { get }

    /// How the latest established connection ended.
    var departure: Departure? { get }

    /// The identity of the session, or `nil` before the first connection and after the transport is closed.
    var identity: SessionIdentity? { get }

    /// The most recent failure for each server since the transport was last connected.
    var connectionFailures: [ConnectionFailure] { get }

    /// The failure of TLS or SASL with which the transport has ended its session.
    var rejection: ZooKeeperError? { get }

    /// The rate-limited log of the client that owns this transport.
    var log: LogSink { get }

    /// Replaces the servers without disturbing the connection.
    ///
    /// - Parameter pendingNames: The host names whose first lookup is still in flight.
    func refreshTargets(_ targets: [ServerTarget], pendingNames: [String])

    /// Replaces the servers, and leaves any other. The transport may also move to balance the load.
    func replaceTargets(_ targets: [ServerTarget])

    /// Closes the established connection, if there is one, and resumes the session elsewhere.
    func leaveServer(because reason: Departure.Reason)

    /// Leaves a stalled connection for a server that is known to work.
    func failOver(to target: ServerTarget)

    /// Records whether the pending requests are large enough to fill the receive window of a server that is not reading.
    func setMayFillWindow(_ mayFill: Bool)

    /// Sends `request` to a numeric address outside the session, and blocks until the first bytes of the response have
    /// arrived; see `PortProbe`.
    func firstBytes(from address: String, after request: [UInt8]) -> [UInt8]?

    /// Drops the connection, and stays disconnected until a matching call of ``resumeConnection()``.
    func suspendConnection()

    /// Balances one call of ``suspendConnection()``.
    func resumeConnection()
}

extension Transport {
    /// The transport if it connects to real servers, or `nil` for an in-memory one.
    var network: (any NetworkTransport)? { self as? any NetworkTransport }
}
