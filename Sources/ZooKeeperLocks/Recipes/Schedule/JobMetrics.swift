import ZooKeeper

#if MetricsSupport
internal import CoreMetrics
#endif

/// The metrics of one scheduled job. Every instance reports the shared record, not only its own runs.
struct JobMetrics: Sendable {
    #if MetricsSupport
    private let gauges: (lastSuccess: Gauge, lastStart: Gauge, lastDuration: Gauge, lastFailed: Gauge)?
    private let paused: Gauge?
    private let skipped: [JobNotice.SkipReason: Counter]
    #endif

    init(_ path: NodePath, client: ZooKeeperClient) {
        #if MetricsSupport
        let (factory, dimension) = ((client.metricsBackend ?? MetricsBackend.current)?.factory, ("path", path.string))
        func gauge(_ name: String, _ factory: any MetricsFactory) -> Gauge {
            Gauge(label: "zookeeper.job.\(name)", dimensions: [dimension], factory: factory)
        }
        gauges = factory.map {
            (gauge("last_success", $0), gauge("last_start", $0), gauge("last_duration", $0), gauge("last_failed", $0))
        }
        paused = factory.map { gauge("paused", $0) }
        // Create the counters now, because a monitoring system cannot see an increase in a series that is new.
        skipped = JobNotice.SkipReason.allCases.reduce(into: [:]) { counters, reason in
            counters[reason] = factory.map {
                Counter(
                    label: "zookeeper.job.skipped", dimensions: [dimension, ("reason", reason.rawValue)], factory: $0)
            }
        }
        #endif
    }

    func reportInterruption() {
        #if MetricsSupport
        gauges?.lastFailed.record(1)
        #endif
    }

    func countSkipped(_ count: Int, _ reason: JobNotice.SkipReason) {
        #if MetricsSupport
        skipped[reason]?.increment(by: count)
        #endif
    }

    func report(_ record: JobRecord?, isPaused: Bool) {
        #if MetricsSupport
        paused?.record(isPaused ? 1 : 0)
        guard let gauges, let record else { return }
        gauges.lastSuccess.record(Double(record.lastSuccess ?? 0) / 1000)
        gauges.lastStart.record(Double(record.started) / 1000)
        guard let duration = record.duration else { return }
        gauges.lastDuration.record(Double(duration) / 1000)
        gauges.lastFailed.record(record.outcome == .failed && record.isCancelled != true ? 1 : 0)
        #endif
    }
}
