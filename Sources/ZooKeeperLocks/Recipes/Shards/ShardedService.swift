#if ServiceLifecycleSupport
public import ServiceLifecycle
import ZooKeeper

/// A service that runs another service for each shard that its instance owns. See ``ShardGroup/service(_:)``.
public struct ShardedService<Shard: Service>: Service {
    fileprivate let group: ShardGroup
    fileprivate let make: @Sendable (Int, Lease) async throws -> Shard

    /// Takes part in the group of shards until the service group shuts down.
    ///
    /// - Throws: Any error thrown by ``ShardGroup/run(file:line:_:)``.
    public func run() async throws {
        try await group.run { [make] shard, lease in try await make(shard, lease).run(shuttingDownWhenRevoked: lease) }
        await group.client.waitForOwnShutdownIfStoppedByGroup()
    }
}

extension ShardGroup {
    /// Returns a service for every instance's `ServiceGroup`, which runs one service for each shard that the instance owns.
    ///
    /// If a shard must move, only its service shuts down gracefully, and is cancelled after
    /// ``Options/revocationGracePeriod``. During the instance's graceful shutdown, all of them are notified like any other
    /// service, and each shard moves when its own service has finished.
    ///
    /// - Parameter make: Creates the service of a shard. It is called each time the shard starts on this instance.
    public func service<Shard: Service>(
        _ make: @escaping @Sendable (_ shard: Int, Lease) async throws -> Shard
    ) -> ShardedService<Shard> {
        var group = self
        group.runsServices = true
        return ShardedService(group: group, make: make)
    }
}
#endif
