import ZooKeeper
import _ZooKeeperMutex

/// The instances of jobs and sets that one client is running. A path records only one, so a second one there is rejected.
final class RunningJobs: Sendable {
    /// What the copies of one `ScheduledJob` or `JobSet` share.
    typealias Identity = any AnyObject & Sendable

    private final class Instance: Sendable {
        let identity: Identity
        /// The call that runs the instance.
        let origin: JobRunner.Origin

        init(_ identity: Identity, origin: JobRunner.Origin) {
            self.identity = identity
            self.origin = origin
        }
    }

    private let instances: Locked<[NodePath: [Instance]]> = Locked([:])

    static func of(_ client: ZooKeeperClient) -> RunningJobs { client.attachments.value(of: Self.self) { Self() } }

    func identity(at path: NodePath) -> Identity? { instances.withLock { $0[path]?.first?.identity } }

    /// Registers an instance for as long as `operation` runs and is not cancelled.
    func run(
        _ identity: Identity, at path: NodePath, origin: JobRunner.Origin, isolation: isolated (any Actor)?,
        _ operation: () async throws -> Void
    ) async throws {
        let instance = Instance(identity, origin: origin)
        defer { remove(instance, at: path) }
        try await withTaskCancellationHandler {
            try add(instance, at: path)
            try await operation()
        } onCancel: {
            // The application may replace this job without waiting for its end.
            remove(instance, at: path)
        }
    }

    private func add(_ instance: Instance, at path: NodePath) throws(LockError) {
        let rival = instances.withLock { instances -> Instance? in
            // A cancelled call starts no run, and its replacement may already have begun.
            if Task.isCancelled { return nil }
            let others = instances[path, default: []]
            if let rival = others.first, rival.identity !== instance.identity { return rival }
            instances[path] = others + [instance]
            return nil
        }
        guard let rival else { return }
        let type = instance.identity is JobTable ? "JobSet" : "ScheduledJob"
        throw .session(
            ZooKeeperError(
                .invalidArgument, operation: "schedule", path: path,
                detail:
                    "this client is already running another job at the path, from \(rival.origin.file):\(rival.origin.line), so only one would run "
                    + "in each period; give each job its own path, and take a common lock if they must not overlap; for "
                    + "two instances of one job, run the same \(type) value"))
    }

    private func remove(_ instance: Instance, at path: NodePath) {
        instances.withLock { instances in
            let rest = instances[path, default: []].filter { $0 !== instance }
            instances[path] = rest.isEmpty ? nil : rest
        }
    }
}
