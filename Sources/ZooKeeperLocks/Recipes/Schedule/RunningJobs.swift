import ZooKeeper
import _ZooKeeperMutex

/// The instances of jobs that one client is running. A path records only one job, so a second one there is rejected.
final class RunningJobs: Sendable {
    final class Instance: Sendable {
        fileprivate let job: ScheduledJob
        /// The source location of the call that runs the instance.
        fileprivate let location: String

        init(of job: ScheduledJob, at location: String) {
            self.job = job
            self.location = location
        }
    }

    private let instances: Locked<[NodePath: [Instance]]> = Locked([:])

    static func of(_ client: ZooKeeperClient) -> RunningJobs { client.attachments.value(of: Self.self) { Self() } }

    /// Adds an instance, unless its task is cancelled. Only the copies of one value, which share their lock's queue, count as the same job.
    func add(_ instance: Instance) throws(LockError) {
        let rival = instances.withLock { instances -> Instance? in
            // A cancelled call starts no run, and its replacement may already have begun.
            if Task.isCancelled { return nil }
            let others = instances[instance.job.path, default: []]
            if let rival = others.first, rival.job.lock.queue !== instance.job.lock.queue { return rival }
            instances[instance.job.path] = others + [instance]
            return nil
        }
        guard let rival else { return }
        throw .session(
            ZooKeeperError(
                .invalidArgument, operation: "schedule", path: instance.job.path,
                detail:
                    "this client is already running another job at the path, from \(rival.location), so only one would run "
                    + "in each period; give each job its own path, and take a common lock if they must not overlap; for "
                    + "two instances of one job, run the same ScheduledJob value"))
    }

    func remove(_ instance: Instance) {
        instances.withLock { instances in
            let rest = instances[instance.job.path, default: []].filter { $0 !== instance }
            instances[instance.job.path] = rest.isEmpty ? nil : rest
        }
    }
}
