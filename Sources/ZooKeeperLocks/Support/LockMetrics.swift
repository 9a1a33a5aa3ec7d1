import Locking
import ZooKeeper

#if MetricsSupport
internal import CoreMetrics
#endif

/// The swift-metrics instruments for the locks of one client. They exist only if the `MetricsSupport` trait is enabled
/// and the application has a metrics backend.
///
/// The lock's path is deliberately not a dimension, because an application may have one path per customer.
final class LockMetrics: Sendable {
    #if MetricsSupport
    /// Retained so that clients created later share the gauges.
    private let backend: MetricsBackend
    fileprivate let waiting: MetricsBackend.Gauge
    fileprivate let held: MetricsBackend.Gauge
    fileprivate let handovers: Counter
    fileprivate let lost: Counter
    fileprivate let holds: Timer
    private let waits: [Timer]

    private init(_ backend: MetricsBackend) {
        let factory = backend.factory
        self.backend = backend
        waiting = backend.gauge("zookeeper.lock.waiting")
        held = backend.gauge("zookeeper.lock.held")
        handovers = Counter(label: "zookeeper.lock.handovers", factory: factory)
        lost = Counter(label: "zookeeper.lock.lost", factory: factory)
        holds = Timer(label: "zookeeper.lock.hold", factory: factory)
        waits = ObservedWait.Outcome.allCases.map {
            Timer(label: "zookeeper.lock.wait", dimensions: [("outcome", $0.rawValue)], factory: factory)
        }
    }

    /// Returns the gauge of one election. Elections are few and long-lived, so their path is a dimension.
    fileprivate func isLeader(of path: NodePath) -> MetricsBackend.Flag {
        backend.flag("zookeeper.election.leader", path: path)
    }

    fileprivate func wait(_ outcome: ObservedWait.Outcome) -> Timer {
        waits[ObservedWait.Outcome.allCases.firstIndex(of: outcome) ?? 0]
    }
    #endif

    /// Returns the metrics that all locks of `client` share, creating them on first use. They are reported to the
    /// client's backend, or to the current backend if the client was created without one.
    static func of(_ client: ZooKeeperClient) -> LockMetrics? {
        #if MetricsSupport
        guard let backend = client.metricsBackend ?? MetricsBackend.current else { return nil }
        return client.attachment.withLock { attachment in
            if let metrics = attachment as? LockMetrics { return metrics }
            let metrics = LockMetrics(backend)
            attachment = metrics
            return metrics
        }
        #else
        nil
        #endif
    }
}

/// Records the metrics and the span for one wait, starting when the lock is requested.
struct ObservedWait {
    enum Outcome: String, CaseIterable {
        case acquired
        case timedOut = "timed_out"
        case cancelled
        case failed

        init(_ error: LockError) {
            switch error {
            case _ where error.isTimeout: self = .timedOut
            case .cancelled: self = .cancelled
            // A shutdown ends waits on purpose, so it is not a failure that should raise an alert.
            case .session(let error) where error.code == .closed: self = .cancelled
            default: self = .failed
            }
        }
    }

    private let span: LockSpan?
    #if MetricsSupport
    private let observed: (metrics: LockMetrics, start: Uptime)?
    #endif

    init(_ lockQueue: LockQueue) {
        span = LockSpan("zookeeper.lock.wait", lockQueue.path)
        #if MetricsSupport
        observed = lockQueue.metrics.map { ($0, .now) }
        observed?.metrics.waiting.increment()
        #endif
    }

    /// - Parameter isHandover: Whether the caller had to wait for a previous holder.
    func ended(with lease: Lease, isHandover: Bool) {
        span?.end(lease.fencingToken)
        #if MetricsSupport
        if isHandover { observed?.metrics.handovers.increment() }
        record(.acquired)
        #endif
    }

    func ended(with error: LockError) {
        span?.end(Outcome(error), error)
        #if MetricsSupport
        record(Outcome(error))
        #endif
    }

    #if MetricsSupport
    private func record(_ outcome: Outcome) {
        guard let (metrics, start) = observed else { return }
        metrics.waiting.decrement()
        metrics.wait(outcome).recordNanoseconds((Uptime.now - start).nanoseconds)
    }
    #endif
}

/// Records the metrics for one hold of a lock or a batch.
struct ObservedHold: Sendable {
    #if MetricsSupport
    private let metrics: LockMetrics
    private let start = Uptime.now
    #endif

    init?(_ client: ZooKeeperClient) { self.init(LockMetrics.of(client)) }

    init?(_ metrics: LockMetrics?) {
        #if MetricsSupport
        guard let metrics else { return nil }
        self.metrics = metrics
        metrics.held.increment()
        #else
        return nil
        #endif
    }

    func ended(isLost: Bool = false) {
        #if MetricsSupport
        metrics.held.decrement()
        if isLost { metrics.lost.increment() }
        metrics.holds.recordNanoseconds((Uptime.now - start).nanoseconds)
        #endif
    }
}

/// Reports whether a candidate is the leader. The gauge exists from the moment that the candidate joins the election.
struct ObservedCandidacy {
    #if MetricsSupport
    private let isLeader: MetricsBackend.Flag?
    #endif

    init(_ lockQueue: LockQueue) {
        #if MetricsSupport
        isLeader = lockQueue.metrics?.isLeader(of: lockQueue.path)
        #endif
    }

    func elected(with lease: Lease) {
        #if MetricsSupport
        guard let lower = isLeader?.raise() else { return }
        _ = lease.holder.onLoss { _ in lower() }
        lease.holder.onRelease(lower)
        #endif
    }
}
