/// Everything that a transport needs to connect to one server.
struct ServerTarget: Hashable, Sendable {
    /// The numeric address, in the form that ``HostResolver`` returns.
    let address: String
    /// The name that the server's certificate and Kerberos principal must have.
    let host: String
    /// Identifies the server in messages.
    let route: ServerRoute

    /// - Parameter isShared: Whether other host names have the same address. A proxy may route each to another server.
    init(_ address: String, host: String? = nil, isShared: Bool = false) {
        self.address = address
        self.host = host ?? HostResolver.split(address).host
        route = ServerRoute(address: HostResolver.display(address), name: isShared ? host : nil)
    }

    var isIPv6: Bool { route.address.hasPrefix("[") }
}

/// The end of an established connection.
struct Departure: Hashable, Sendable {
    /// The raw values appear in the log and in the metrics.
    enum Reason: String, CaseIterable, Sendable {
        /// The server stopped responding while another one could commit.
        case stalled
        case timedOut = "timed_out"
        case closed
        /// The server reported that another one owns the session.
        case sessionMoved = "session_moved"
        /// The application replaced the list of servers.
        case serversUpdated = "servers_updated"
        /// After a long pause, a new connection provides a valid lease sooner.
        case leaseGap = "lease_gap"
    }

    var server: ServerRoute
    var reason: Reason
}
