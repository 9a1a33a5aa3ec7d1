#if Tools && canImport(Glibc)
public import ZooKeeper

extension TestServer {
    /// Expires the current session of `client`, as if the ensemble had received nothing from it for the whole session
    /// timeout.
    ///
    /// The client learns of the expiry when it reconnects, and this method waits up to one session timeout for that to
    /// happen. By the time it returns, the client's leases are lost and the bodies running under them have been
    /// cancelled.
    ///
    /// - Throws: `ZooKeeperError` if the client currently has no session.
    public func expireSession(of client: ZooKeeperClient) async throws(ZooKeeperError) {
        try await client.expireSession()
    }
}
#endif
