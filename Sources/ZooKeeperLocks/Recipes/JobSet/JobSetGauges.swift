import ZooKeeper

#if MetricsSupport
internal import CoreMetrics
#endif

/// The gauges of one instance of a ``JobSet``. They count jobs, so that the number of series does not depend on the keys.
struct JobSetGauges {
    enum Name: String, CaseIterable { case jobs, running, waiting, failed, paused }

    #if MetricsSupport
    private var gauges: [Name: (gauge: Gauge, value: Int?)] = [:]
    #endif

    init(_ path: NodePath, client: ZooKeeperClient) {
        #if MetricsSupport
        guard let factory = (client.metricsBackend ?? MetricsBackend.current)?.factory else { return }
        for name in Name.allCases {
            let gauge = Gauge(
                label: "zookeeper.job_set.\(name.rawValue)", dimensions: [("path", path.string)], factory: factory)
            gauges[name] = (gauge, nil)
        }
        #endif
    }

    mutating func set(_ name: Name, to value: Int) {
        #if MetricsSupport
        guard let previous = gauges[name], previous.value != value else { return }
        previous.gauge.record(value)
        gauges[name]?.value = value
        #endif
    }
}
