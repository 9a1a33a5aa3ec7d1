#if ServiceLifecycleSupport
public import ServiceLifecycle
import ZooKeeper

/// A service that runs on the one instance that leads; see ``LeaderElection/service(_:)-(()->Elected)``.
public struct ElectedService<Elected: Service>: Service {
    fileprivate let election: LeaderElection
    fileprivate let make: @Sendable (Lease) async throws -> Elected

    /// Stands for election until the service group shuts down, and runs the service whenever this instance leads.
    ///
    /// - Throws: What ``LeaderElection/run(isolation:file:line:_:)`` throws.
    public func run() async throws {
        // The options were checked when the election was created.
        let election = try LeaderElection(
            election.path, client: election.client, options: election.options, leadsService: true)
        try await election.run { lease in try await make(lease).run() }
    }
}

extension LeaderElection {
    /// Returns a service for a `ServiceGroup` that is part of every instance and runs on the one that leads.
    ///
    /// ```swift
    /// let election = try client.election("/jobs/scheduler")
    /// let group = ServiceGroup(services: [client, election.service { Scheduler() }], logger: logger)
    /// try await group.run()
    /// ```
    ///
    /// If the leadership is lost, the running service is cancelled, and the instance stands again. If the service
    /// returns by itself, the instance resigns and stands again behind all others. When the group shuts down
    /// gracefully, the service hears of it like any other, and the instance resigns when the service has ended.
    ///
    /// - Parameter make: Creates the service that is to run. Called each time this instance begins to lead.
    public func service<Elected: Service>(
        _ make: @escaping @Sendable () async throws -> Elected
    ) -> ElectedService<Elected> {
        ElectedService(election: self) { _ in try await make() }
    }

    /// Returns a service for a `ServiceGroup`, as ``service(_:)-(()->Elected)`` does, and passes it the lease that it runs
    /// under. Have whatever it writes to refuse an old ``Lease/fencingToken``.
    public func service<Elected: Service>(
        _ make: @escaping @Sendable (Lease) async throws -> Elected
    ) -> ElectedService<Elected> {
        ElectedService(election: self, make: make)
    }
}
#endif
