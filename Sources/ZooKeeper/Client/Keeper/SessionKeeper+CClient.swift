#if !PORTABLE
extension SessionKeeper {
    /// Creates a transport over the C client that uses this client's chroot, security settings and log.
    func makeCClientTransport(_ hosts: [String], identity: SessionIdentity? = nil) throws(ZooKeeperError)
        -> CClientTransport
    {
        let security = try Gateway.Security(
            tls: configuration.tls, sasl: configuration.sasl, lookups: lookups)
        return try CClientTransport(
            .init(hosts: hosts, chroot: Chroot(servers.chroot), identity: identity, security: security), log: logOutlet)
    }
}
#endif
