public import ZooKeeper

// A default argument cannot be deprecated, so these overloads take its place. They and the methods that they call are
// disfavoured, so that an application's own overloads remain unambiguous.
extension MemoryEnsemble {
    /// A configuration with the behaviour version `.v1`. It does not refer to a real server.
    @available(
        *, deprecated, message: "use .init(servers: \"memory:2181\", behaviorVersion: .v4); this form selects .v1"
    )
    public static var configuration: ZooKeeperClient.Configuration {
        .init(servers: "memory:2181", behaviorVersion: .v1)
    }

    /// Connects a client with the behaviour version `.v1`.
    @available(
        *, deprecated, message: "pass .init(servers: \"memory:2181\", behaviorVersion: .v4); this form selects .v1"
    )
    @_disfavoredOverload
    public func connect() async throws(ZooKeeperError) -> ZooKeeperClient { try await connect(Self.configuration) }

    /// Runs `body` with a client that has the behaviour version `.v1`.
    @available(
        *, deprecated, message: "pass .init(servers: \"memory:2181\", behaviorVersion: .v4); this form selects .v1"
    )
    @_disfavoredOverload
    public func with<R>(
        isolation: isolated (any Actor)? = #isolation, _ body: (ZooKeeperClient) async throws -> sending R
    ) async throws -> sending R {
        try await with(Self.configuration, isolation: isolation, body)
    }
}
