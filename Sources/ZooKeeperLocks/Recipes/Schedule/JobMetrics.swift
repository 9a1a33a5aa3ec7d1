import ZooKeeper

#if MetricsSupport
internal import CoreMetrics
#endif

/// The metrics of one scheduled job. Every instance reports the shared record, not only its own runs.
///
/// `zookeeper.job.running_for` is updated once a second, and is 0 while this process does not hold the job's lock.
/// `last_start` is in seconds since 1970. `last_failed` is 0 if the attempt was stopped, whether by an operator or
/// together with its instance, and removing the job resets it.
///
/// A period that was due during the latest pause is counted as `paused` in `zookeeper.job.skipped`, even if no instance
/// was running.
struct JobMetrics: Sendable {
    #if MetricsSupport
    private let path: NodePath
    private let gauges: JobGauges?
    private let skipped: [JobNotice.SkipReason: Counter]
    #endif

    /// - Parameter hasGauges: `false` for the metrics that the jobs of a set share; see ``JobSetGauges``.
    init(_ path: NodePath, client: ZooKeeperClient, hasGauges: Bool = true) {
        #if MetricsSupport
        let backend = client.metricsBackend ?? MetricsBackend.current
        let factory = backend?.factory
        let dimension = ("path", path.string)
        self.path = path
        gauges = (hasGauges ? backend : nil).map { backend in
            backend.attachments.value(of: JobGauges.self) { JobGauges(backend.factory) }
        }
        // Create the counters now, because a monitoring system cannot see an increase in a series that is new.
        skipped = JobNotice.SkipReason.allCases.reduce(into: [:]) { counters, reason in
            counters[reason] = factory.map {
                Counter(
                    label: "zookeeper.job.skipped", dimensions: [dimension, ("reason", reason.rawValue)], factory: $0)
            }
        }
        #endif
    }

    func addInstance() {
        #if MetricsSupport
        gauges?.addInstance(of: path)
        #endif
    }

    func removeInstance(of client: ZooKeeperClient) {
        #if MetricsSupport
        gauges?.removeInstance(of: path, client: client)
        #endif
    }

    func reportInterruption() {
        #if MetricsSupport
        gauges?.set(.lastFailed, of: path, to: 1)
        #endif
    }

    func countSkipped(_ count: Int, _ reason: JobNotice.SkipReason) {
        #if MetricsSupport
        skipped[reason]?.increment(by: count)
        #endif
    }

    func report(_ record: JobRecord?, isPaused: Bool) {
        #if MetricsSupport
        guard let gauges else { return }
        func seconds(_ milliseconds: Int64?) -> Double? { milliseconds.map { Double($0) / 1000 } }
        gauges.set(.paused, of: path, to: isPaused ? 1 : 0)
        gauges.set(.lastSuccess, of: path, to: seconds(record?.lastSuccess))
        gauges.set(.lastStart, of: path, to: seconds(record?.started))
        // During a run, the other gauges keep describing the previous attempt.
        let hasEnded = record?.outcome != .running
        let isCancelled = record?.isCancelled == true
        gauges.set(.lastDuration, of: path, to: seconds(record?.duration), replacing: hasEnded)
        // A cancelled attempt is not a failure. An operator's stop marks it as cancelled while it is still running.
        let hasFailed = record?.outcome == .failed && !isCancelled
        gauges.set(.lastFailed, of: path, to: hasFailed ? 1 : 0, replacing: hasEnded || isCancelled)
        #endif
    }
}
