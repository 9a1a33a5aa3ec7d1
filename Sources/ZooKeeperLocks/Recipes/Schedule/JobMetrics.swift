import ZooKeeper

#if MetricsSupport
internal import CoreMetrics
#endif

/// The gauges of one scheduled job. Every instance reports the shared record, not only its own runs.
struct JobMetrics: Sendable {
    #if MetricsSupport
    private let gauges: (lastSuccess: Gauge, lastStart: Gauge, lastDuration: Gauge, lastFailed: Gauge)?
    #endif

    init(_ path: NodePath, client: ZooKeeperClient) {
        #if MetricsSupport
        gauges = (client.metricsBackend ?? MetricsBackend.current).map { backend in
            func gauge(_ name: String) -> Gauge {
                Gauge(label: "zookeeper.job.\(name)", dimensions: [("path", path.string)], factory: backend.factory)
            }
            return (gauge("last_success"), gauge("last_start"), gauge("last_duration"), gauge("last_failed"))
        }
        #endif
    }

    func reportInterruption() {
        #if MetricsSupport
        gauges?.lastFailed.record(1)
        #endif
    }

    func report(_ record: JobRecord?) {
        #if MetricsSupport
        guard let gauges, let record else { return }
        gauges.lastSuccess.record(Double(record.lastSuccess ?? 0) / 1000)
        gauges.lastStart.record(Double(record.started) / 1000)
        guard let duration = record.duration else { return }
        gauges.lastDuration.record(Double(duration) / 1000)
        gauges.lastFailed.record(record.outcome == .failed ? 1 : 0)
        #endif
    }
}
