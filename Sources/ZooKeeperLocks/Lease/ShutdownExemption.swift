import ZooKeeper

/// Whether a request continues during a graceful shutdown, because a holder may need it in order to finish.
struct ShutdownExemption {
    /// Whether the request outlasts `shutDown()` of its client.
    private(set) var fromClient = false
    /// Whether the request outlasts the graceful shutdown of the calling task's service.
    private(set) var fromService = false

    static let none = ShutdownExemption()
}

extension ShutdownExemption {
    /// - Parameters:
    ///   - paths: The requested paths.
    ///   - client: The client that makes the request; `nil` if only ``fromService`` matters.
    ///   - bodies: The bodies that enclose the calling task.
    init(for paths: [NodePath], on client: ZooKeeperClient?, in bodies: [RunningBody.Enclosing] = RunningBody.enclosing)
    {
        for enclosing in bodies {
            let lease = enclosing.body.lease
            // An elected service receives the shutdown itself, so its waits end like those of any other service.
            if lease?.contender.configuration.bodyIsService == true { continue }
            let held = lease?.contender.driver.paths ?? (enclosing.body.holder as? ClaimedBatch).map { [$0.path] } ?? []
            // An unstructured task that requests the lock of the body that started it is the next holder, not part of
            // the current one. If it were exempt, a chain of such tasks could delay the shutdown indefinitely.
            guard enclosing.awaitsCurrentTask || !held.contains(where: paths.contains) else {
                self = .none
                continue
            }
            fromService = true
            if let client, enclosing.body.belongs(to: client) { fromClient = true }
        }
    }
}
