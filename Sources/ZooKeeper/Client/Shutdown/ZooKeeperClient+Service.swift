#if ServiceLifecycleSupport
public import ServiceLifecycle

/// A client can run as a service in a `ServiceGroup`. List it before the services that use it, so that the group shuts
/// them down first and the client last. See ``run()``.
extension ZooKeeperClient: Service {}
#endif
