public import ZooKeeper

extension TestServer {
    /// Ends the current session of `client` at the server, as if the ensemble had heard nothing from the client for the
    /// session timeout.
    ///
    /// The client learns of the expiry by reconnecting, and this method waits for that, for at most a session timeout.
    /// When it returns, the client's leases are lost and the bodies that run under them have been cancelled.
    ///
    /// - Throws: `ZooKeeperError` if the client has no session at the moment.
    public func expireSession(of client: ZooKeeperClient) async throws(ZooKeeperError) {
        try await client.expireSession()
    }
}
