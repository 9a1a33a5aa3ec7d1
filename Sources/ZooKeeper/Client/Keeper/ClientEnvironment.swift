import Logging

/// How a client reaches its servers. The defaults use DNS and sockets, and tests replace them.
struct ClientEnvironment: Sendable {
    typealias Configuration = ZooKeeperClient.Configuration
    typealias RootCreator = @Sendable (Configuration) async throws(ZooKeeperError) -> Void

    struct TransportOptions: Sendable {
        var configuration: Configuration
        var policy: ConnectionPolicy
        var chroot: NodePath
        /// An existing session to take over, or `nil` to start a new one.
        var identity: SessionIdentity?
        var log: LogSink
    }

    /// Returns the addresses of a server. It may block.
    var resolve: @Sendable (ConnectString.Server) -> HostResolver.LookupResult = HostResolver.resolve
    /// Throws if the configured transport is unavailable.
    var checkTransport: @Sendable (Configuration) throws(ZooKeeperError) -> Void = Self.checkNetworkTransport
    var makeTransport: @Sendable (TransportOptions) throws(ZooKeeperError) -> any Transport = Self.makeNetworkTransport
    /// Creates a configuration's chroot with another client. If `nil`, the parents of a chroot are not recreated.
    var createRoot: RootCreator? = { configuration throws(ZooKeeperError) in
        try await ZooKeeperClient.createRoot(configuration)
    }
    /// Such a client does not log its settings or a lowered session timeout, and ignores its session file.
    var isInMemory = false

    /// Returns an environment whose transports need no addresses, so the hosts in `servers` need not exist.
    static func inMemory(_ servers: ConnectString, makeTransport: @escaping @Sendable () -> any Transport) -> Self {
        Self(
            resolve: { servers.servers.contains($0) ? .init(addresses: [$0.description]) : HostResolver.resolve($0) },
            checkTransport: { _ in }, makeTransport: { _ in makeTransport() }, createRoot: nil, isInMemory: true)
    }

    private static func checkNetworkTransport(_ configuration: Configuration) throws(ZooKeeperError) {
        let kind = try ZooKeeperClient.TransportKind.select(configuration.transport)
        let logger = configuration.logger
        guard logger.logLevel <= .debug, let name = try? configuration.tls.flatMap(kind.verifierName) else { return }
        logger.report(.debug, "selected the certificate verifier", metadata: ["zookeeper.tls.verifier": "\(name)"])
    }

    private static func makeNetworkTransport(_ options: TransportOptions) throws(ZooKeeperError) -> any Transport {
        let configuration = options.configuration
        let kind = try ZooKeeperClient.TransportKind.select(configuration.transport)
        #if canImport(Glibc) && !PORTABLE && (CTransport || !NIOTransport)
        if kind == .cClient {
            let security = try Gateway.Security(tls: configuration.tls, sasl: configuration.sasl)
            return try CClientTransport(
                .init(
                    policy: options.policy, chroot: Chroot(options.chroot), identity: options.identity,
                    security: security),
                log: options.log)
        }
        #endif
        #if NIOTransport
        if kind == .nio {
            let security = try NIOTransport.Security(tls: configuration.tls, sasl: configuration.sasl)
            return try NIOTransport(
                policy: options.policy, chroot: Chroot(options.chroot), identity: options.identity, security: security,
                log: options.log)
        }
        #endif
        throw kind.notBuiltError
    }
}
