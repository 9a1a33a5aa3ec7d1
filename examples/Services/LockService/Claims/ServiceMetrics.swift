import Synchronization

/// Collects the service's metrics and renders them in the Prometheus text format.
final class ServiceMetrics: Sendable {
    private struct Counts {
        var ends: [Claim.EndReason: Int] = [:]
        var waits = Array(repeating: 0, count: ServiceMetrics.bounds.count + 1)
        var waited = Duration.zero
    }

    private let counts = Mutex(Counts())
    /// The upper bounds of the buckets, in seconds.
    private static let bounds = [0.01, 0.1, 1, 10, 60, 600]

    func granted(after wait: Duration) {
        counts.withLock { counts in
            counts.waits[Self.bounds.firstIndex { wait <= .seconds($0) } ?? Self.bounds.count] += 1
            counts.waited += wait
        }
    }

    func ended(_ end: Claim.EndReason) { counts.withLock { $0.ends[end, default: 0] += 1 } }

    func text(waiting: Int, held: Int, longPolls: Int, isConnected: Bool) -> String {
        let counts = counts.withLock { $0 }
        var lines = [
            "# HELP lock_service_connected Whether this instance has a connection to ZooKeeper.",
            "# TYPE lock_service_connected gauge",
            "lock_service_connected \(isConnected ? 1 : 0)",
            "# HELP lock_service_claims The number of active claims on this instance, by state.",
            "# TYPE lock_service_claims gauge",
            "lock_service_claims{state=\"waiting\"} \(waiting)",
            "lock_service_claims{state=\"held\"} \(held)",
            "# HELP lock_service_long_polls The requests that are waiting for a change of one of this instance's claims.",
            "# TYPE lock_service_long_polls gauge",
            "lock_service_long_polls \(longPolls)",
            "# HELP lock_service_ended_total The number of claims that have ended, by reason.",
            "# TYPE lock_service_ended_total counter",
        ]
        lines += Claim.EndReason.allCases.map {
            "lock_service_ended_total{reason=\"\($0.rawValue)\"} \(counts.ends[$0] ?? 0)"
        }
        lines += [
            "# HELP lock_service_wait_seconds How long granted claims waited for their lock.",
            "# TYPE lock_service_wait_seconds histogram",
        ]
        var total = 0
        for (index, count) in counts.waits.enumerated() {
            total += count
            let bound = index < Self.bounds.count ? "\(Self.bounds[index])" : "+Inf"
            lines.append("lock_service_wait_seconds_bucket{le=\"\(bound)\"} \(total)")
        }
        lines.append("lock_service_wait_seconds_sum \(counts.waited / .seconds(1))")
        lines.append("lock_service_wait_seconds_count \(total)")
        return lines.joined(separator: "\n") + "\n"
    }
}
