extension SessionKeeper {
    /// Creates a transport to real servers that uses this client's chroot, security settings and log.
    ///
    /// - Parameters:
    ///   - hosts: The numeric addresses of the servers.
    ///   - identity: An existing session to take over, or `nil` to start a new one.
    func makeNetworkTransport(to hosts: [String], identity: SessionIdentity? = nil) throws(ZooKeeperError)
        -> any NetworkTransport
    {
        let kind = try ZooKeeperClient.TransportKind.select(configuration.transport)
        #if canImport(Glibc) && !PORTABLE && (CTransport || !NIOTransport)
        if kind == .cClient {
            let security = try Gateway.Security(tls: configuration.tls, sasl: configuration.sasl, lookups: lookups)
            return try CClientTransport(
                .init(hosts: hosts, chroot: Chroot(servers.chroot), identity: identity, security: security),
                log: logOutlet)
        }
        #endif
        #if NIOTransport
        if kind == .nio {
            let security = try NIOTransport.Security(tls: configuration.tls, sasl: configuration.sasl, lookups: lookups)
            return try NIOTransport(
                hosts: hosts, chroot: Chroot(servers.chroot), identity: identity, security: security, log: logOutlet)
        }
        #endif
        throw kind.notBuiltError
    }
}
