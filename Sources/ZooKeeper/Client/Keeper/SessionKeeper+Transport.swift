import _ZooKeeperMutex

extension SessionKeeper {
    /// Creates a transport to real servers that uses this client's chroot, security settings and log.
    ///
    /// - Parameters:
    ///   - identity: An existing session to take over, or `nil` to start a new one.
    ///   - urgentLimit: See ``ConnectionPolicy/urgentLimit``.
    func makeNetworkTransport(
        to targets: [ServerTarget], identity: SessionIdentity? = nil, urgentLimit: Duration? = nil
    )
        throws(ZooKeeperError) -> any NetworkTransport
    {
        var policy = ConnectionPolicy(targets: targets, urgentLimit: urgentLimit)
        policy.pendingNames = pendingNames
        let kind = try ZooKeeperClient.TransportKind.select(configuration.transport)
        #if canImport(Glibc) && !PORTABLE && (CTransport || !NIOTransport)
        if kind == .cClient {
            let security = try Gateway.Security(tls: configuration.tls, sasl: configuration.sasl)
            return try CClientTransport(
                .init(policy: policy, chroot: Chroot(servers.chroot), identity: identity, security: security),
                log: logOutlet)
        }
        #endif
        #if NIOTransport
        if kind == .nio {
            let security = try NIOTransport.Security(tls: configuration.tls, sasl: configuration.sasl)
            return try NIOTransport(
                policy: policy, chroot: Chroot(servers.chroot), identity: identity, security: security, log: logOutlet)
        }
        #endif
        throw kind.notBuiltError
    }

    /// Opens another session with the client's credentials. Closing the client ends it and waits for it.
    func openTemporarySession(
        to targets: [ServerTarget], urgentLimit: Duration? = nil,
        observer: @escaping @Sendable (Session, Session.Event) -> Void
    ) throws(ZooKeeperError) -> Session {
        let transport: any Transport =
            if let makeTransport { makeTransport() } else {
                try makeNetworkTransport(to: targets, urgentLimit: urgentLimit)
            }
        let session = try Session(
            over: transport, chroot: servers.chroot, timeout: configuration.sessionTimeout,
            credentials: core.withLock { $0.credentials }, logger: logger, observer: observer)
        core.withLock { core in
            core.ending.removeAll { $0.closed.current != nil }
            core.ending.append(session)
        }
        if broadcast.state == .closed { session.end(.closed) }
        return session
    }

    /// Creates a second handle for an existing session.
    func session(
        takingOver identity: SessionIdentity, at targets: [ServerTarget],
        observer: @escaping @Sendable (Session, Session.Event) -> Void
    ) throws(ZooKeeperError) -> Session {
        try Session(
            over: makeNetworkTransport(to: targets, identity: identity), timeout: configuration.sessionTimeout,
            logger: logger, observer: observer)
    }
}
