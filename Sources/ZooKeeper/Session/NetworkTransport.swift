/// A transport that connects to real servers. An in-memory transport has no addresses and does not conform.
protocol NetworkTransport: Transport {
    /// The numeric addresses that the transport can connect to.
    var hosts: [String] { get }

    /// The identity of the session, or `nil` before the first connection and after the transport is closed.
    var identity: SessionIdentity? { get }

    /// The most recent failure for each server since the transport was last connected.
    var connectionFailures: [ConnectionFailure] { get }

    /// The failure of TLS or SASL with which the transport has ended its session.
    var rejection: ZooKeeperError? { get }

    /// The rate-limited log of the client that owns this transport.
    var log: LogSink { get }

    /// Replaces the numeric addresses. The transport may move to another server to balance the load.
    ///
    /// - Parameter keepsOthers: Whether to keep the previous addresses and try them after the new ones.
    func setHosts(_ addresses: [String], keepingOthers keepsOthers: Bool)

    /// Adds addresses without disturbing an established connection.
    func addHosts(_ addresses: [String])

    /// Starts using the addresses that ``addHosts(_:)`` deferred, unless the transport is connected.
    func applyDeferredHosts()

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

/// The ID and password of a session, with which a second transport can take the session over.
struct SessionIdentity: Sendable {
    var id: Int64
    var password: [UInt8]
}
