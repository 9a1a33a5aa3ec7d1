#if MetricsSupport
internal import CoreMetrics
import ZooKeeper
import _ZooKeeperMutex

/// The gauges of all jobs that report to one backend. A gauge exists only while it has a value, because a backend would
/// otherwise export 0 or an outdated value. The instances of a job in one process share its gauges.
final class JobGauges: Sendable {
    enum Name: String {
        case lastSuccess = "last_success"
        case lastStart = "last_start"
        case lastDuration = "last_duration"
        case lastFailed = "last_failed"
        case paused
    }

    private struct Job {
        var instances = 0
        var gauges: [Name: Gauge] = [:]
        /// Set while the job has no instance in this process.
        var removalObserver: Task<Void, Never>?
    }

    /// Each observer needs a watch.
    private static let maximumObservers = 200

    private let factory: any MetricsFactory
    private let jobs = Locked<[NodePath: Job]>([:])

    init(_ factory: any MetricsFactory) { self.factory = factory }

    func addInstance(of path: NodePath) {
        let observer = jobs.withLock { jobs in
            jobs[path, default: Job()].instances += 1
            return jobs[path]?.removalObserver.take()
        }
        observer?.cancel()
    }

    /// The gauges keep their values until the job is removed, so that a job without instances becomes overdue. After the
    /// last instance, a task therefore watches for the removal, unless the client is shutting down or too many tasks
    /// already do so.
    func removeInstance(of path: NodePath, client: ZooKeeperClient) {
        let isShuttingDown = client.isShuttingDown
        jobs.withLock { jobs in
            jobs[path]?.instances -= 1
            guard jobs[path]?.instances == 0, !isShuttingDown,
                jobs.values.count(where: { $0.removalObserver != nil }) < Self.maximumObservers
            else { return }
            // The observer can wait indefinitely, so it must not keep the client alive.
            jobs[path]?.removalObserver = Task.detached { [weak client] in
                let node = path.appending(unchecked: JobControlRecord.nodeName)
                while !Task.isCancelled, let (stat, watch) = await Self.watch(node, client) {
                    if stat == nil { return self.endObservation(of: path, isRemoved: true) }
                    _ = try? await watch.event()
                }
                self.endObservation(of: path, isRemoved: false)
            }
        }
    }

    private static func watch(_ node: NodePath, _ client: ZooKeeperClient?) async -> (Stat?, Watch)? {
        guard let client else { return nil }
        return try? await CallPlan.unlimited.retry(with: client, on: node) { () async throws(ZooKeeperError) in
            try await client.existsAndWatch(node)
        }
    }

    /// Ends the calling task's watch for the job's removal, and destroys the job's gauges if it was removed.
    private func endObservation(of path: NodePath, isRemoved: Bool) {
        jobs.withLock { jobs in
            // A new instance has taken the gauges over if it has cancelled this observer, or is about to.
            guard !Task.isCancelled, let job = jobs[path], job.instances == 0 else { return }
            jobs[path]?.removalObserver = nil
            guard isRemoved else { return }
            jobs[path] = nil
            // Not every backend can remove a series, so do not leave one that reports a failure or a pause.
            for name in [Name.lastFailed, .paused] { job.gauges[name]?.record(0) }
            for gauge in job.gauges.values { gauge.destroy() }
        }
    }

    /// Sets a gauge, or removes it if `value` is `nil`.
    ///
    /// - Parameter replacing: Whether to change a gauge that already has a value.
    func set(_ name: Name, of path: NodePath, to value: Double?, replacing: Bool = true) {
        jobs.withLock { jobs in
            let existing = jobs[path]?.gauges[name]
            guard replacing || existing == nil else { return }
            guard let value else {
                jobs[path]?.gauges.removeValue(forKey: name)?.destroy()
                return
            }
            let gauge =
                existing
                ?? Gauge(label: "zookeeper.job.\(name.rawValue)", dimensions: [("path", path.string)], factory: factory)
            gauge.record(value)
            jobs[path, default: Job()].gauges[name] = gauge
        }
    }
}
#endif
