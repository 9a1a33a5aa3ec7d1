#if ServiceLifecycleSupport
import Logging
public import ServiceLifecycle
import ZooKeeper

/// A service that runs only on the instance that is currently the leader. See
/// ``LeaderElection/service(_:)-(()->Elected)``.
public struct ElectedService<Elected: Service>: Service {
    fileprivate let election: LeaderElection
    fileprivate let revocationGracePeriod: Duration?
    fileprivate let make: @Sendable (Lease) async throws -> Elected

    /// Takes part in the election until the service group shuts down, and runs the wrapped service whenever this
    /// instance is the leader.
    ///
    /// - Throws: Any error thrown by ``LeaderElection/run(isolation:file:line:_:)``.
    public func run() async throws {
        var options = election.options
        options.revocationGracePeriod = revocationGracePeriod
        // The options were validated when the election was created.
        let election = try LeaderElection(election.path, client: election.client, options: options, leadsService: true)
        try await election.run { lease in
            let service = try await make(lease)
            guard revocationGracePeriod != nil else { return try await service.run() }
            // A group of its own lets the service shut down without the rest of the application. It also passes on the
            // shutdown of the application's group.
            let group = ServiceGroup(
                configuration: .init(
                    services: [.init(service: service, successTerminationBehavior: .gracefullyShutdownGroup)],
                    logger: Logger(label: "") { _ in SwiftLogNoOpLogHandler() }))
            let request = lease.whenRevoked { await group.triggerGracefulShutdown() }
            defer { request.cancel() }
            try await group.run()
        }
    }
}

extension LeaderElection {
    /// Returns a service that you add to every instance's `ServiceGroup`, but that does its work only on the leader.
    ///
    /// ```swift
    /// let election = try client.election("/jobs/scheduler")
    /// let group = ServiceGroup(services: [client, election.service { Scheduler() }], logger: logger)
    /// try await group.run()
    /// ```
    ///
    /// If the instance loses leadership, the running service is cancelled and the instance rejoins the election. If the
    /// service returns on its own, the instance resigns and rejoins behind all other candidates. During a graceful
    /// shutdown, the service is notified like any other service in the group, and the instance resigns after the
    /// service has finished.
    ///
    /// If the leader is asked to resign, for example with `zklock revoke`, only its service shuts down gracefully. The
    /// service is cancelled after ``Options/revocationGracePeriod``, or 5 seconds if that is not set. The instance then
    /// resigns and rejoins behind all other candidates.
    ///
    /// - Parameter make: Creates the service to run. It is called each time this instance becomes the leader.
    public func service<Elected: Service>(
        _ make: @escaping @Sendable () async throws -> Elected
    ) -> ElectedService<Elected> {
        ElectedService(election: self, revocationGracePeriod: options.revocationGracePeriod ?? .seconds(5)) { _ in
            try await make()
        }
    }

    /// Returns a service like ``service(_:)-(()->Elected)``, but passes the leader's lease to `make`. Any resource that
    /// the service writes to should reject a stale ``Lease/fencingToken``.
    ///
    /// Unless ``Options/revocationGracePeriod`` is set, the service itself must respond to ``Lease/revocation``.
    public func service<Elected: Service>(
        _ make: @escaping @Sendable (Lease) async throws -> Elected
    ) -> ElectedService<Elected> {
        ElectedService(election: self, revocationGracePeriod: options.revocationGracePeriod, make: make)
    }
}
#endif
