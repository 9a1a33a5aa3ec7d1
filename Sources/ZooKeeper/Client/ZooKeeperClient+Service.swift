#if ServiceLifecycleSupport
public import ServiceLifecycle

/// A client is a service: it can be part of a `ServiceGroup`, ahead of the services that use it. When the group shuts
/// down, those end first, and the client after them; see ``run()``.
extension ZooKeeperClient: Service {}
#endif
