import ZooKeeper
import _ZooKeeperMutex

/// The instances of jobs that one client is running. A path records only one job, so a second one there is rejected.
final class RunningJobs: Sendable {
    final class Instance: Sendable {
        fileprivate let path: NodePath
        fileprivate let job: ScheduledJob.Identity
        /// The source location of the call that runs the instance.
        fileprivate let location: String

        fileprivate init(of job: ScheduledJob, at location: String) {
            path = job.path
            self.job = job.identity
            self.location = location
        }
    }

    private let instances: Locked<[NodePath: [Instance]]> = Locked([:])

    static func of(_ client: ZooKeeperClient) -> RunningJobs { client.attachments.value(of: Self.self) { Self() } }

    /// Adds an instance. Only the copies of one value count as the same job.
    func add(_ job: ScheduledJob, at location: String) throws(LockError) -> Instance {
        let instance = Instance(of: job, at: location)
        let rival = instances.withLock { instances -> Instance? in
            let others = instances[job.path, default: []]
            if let rival = others.first, rival.job !== instance.job { return rival }
            instances[job.path] = others + [instance]
            return nil
        }
        guard let rival else { return instance }
        throw .session(
            ZooKeeperError(
                .invalidArgument, operation: "schedule", path: job.path,
                detail:
                    "this client is already running another job at the path, from \(rival.location), so only one would run "
                    + "in each period; give each job its own path, and take a common lock if they must not overlap; for "
                    + "two instances of one job, run the same ScheduledJob value"))
    }

    func remove(_ instance: Instance) {
        instances.withLock { instances in
            let rest = instances[instance.path, default: []].filter { $0 !== instance }
            instances[instance.path] = rest.isEmpty ? nil : rest
        }
    }
}

extension ScheduledJob {
    /// What the copies of one value have in common.
    final class Identity: Sendable {}
}
