#if ServiceLifecycleSupport
public import ServiceLifecycle

/// A client can run as a service in a `ServiceGroup`. List it before the services that use it, so that the group shuts
/// them down first and the client last. See ``run()``.
extension ZooKeeperClient: Service {
    /// Keeps a service that the client's shutdown has stopped from returning before its own shutdown.
    ///
    /// That happens if the group lists the client last. The group would treat the early return as a failure, and cancel
    /// the holders that are still finishing. The service may instead belong to another group, which may never shut down,
    /// so the wait ends three session timeouts after the client has closed.
    package func waitForOwnShutdownIfStoppedByGroup() async {
        // The client's shutdown waits for its bodies.
        guard groupShutdownBegan.current != nil, ServiceShutdown.isPossible, !isAwaitedByOwnBody else { return }
        try? await cancelWhenGracefulShutdown { [self] in
            _ = await keeper.finished.valueUnlessCancelled()
            try await Task.sleep(for: configuration.sessionTimeout * 3)
        }
    }
}
#endif
