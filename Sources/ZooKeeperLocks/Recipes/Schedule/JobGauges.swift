#if MetricsSupport
internal import CoreMetrics
import Locking
import ZooKeeper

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
    }

    private let factory: any MetricsFactory
    private let jobs = Locked<[NodePath: Job]>([:])

    init(_ factory: any MetricsFactory) { self.factory = factory }

    func addInstance(of path: NodePath) { jobs.withLock { $0[path, default: Job()].instances += 1 } }

    func removeInstance(of path: NodePath, keepingGauges: Bool) {
        jobs.withLock { jobs in
            jobs[path]?.instances -= 1
            guard !keepingGauges, let job = jobs[path], job.instances == 0 else { return }
            jobs[path] = nil
            // Not every backend can remove a series.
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
