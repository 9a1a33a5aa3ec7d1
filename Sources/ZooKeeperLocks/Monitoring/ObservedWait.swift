import ZooKeeper

#if MetricsSupport
internal import CoreMetrics
#endif

/// Records the metrics and the span for one wait, starting when the lock is requested.
struct ObservedWait {
    enum Outcome: String, CaseIterable {
        case acquired
        /// A call that does not wait found the lock held. The totals and the spans report this as `timedOut`.
        case unavailable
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
    private let observed: (metrics: LockMetrics, start: Uptime, key: UInt64?)?
    #endif

    init(_ lockQueue: LockQueue) {
        span = LockSpan.start("zookeeper.lock.wait", lockQueue.path)
        #if MetricsSupport
        observed = lockQueue.metrics.map { metrics in
            let start = Uptime.now
            return (metrics, start, metrics.series.longestWait?.add(start))
        }
        guard let metrics = observed?.metrics else { return }
        metrics.series.waiting.increment()
        if metrics.isPartOfTotals { metrics.totals.waiting.increment() }
        #endif
    }

    /// - Parameter isHandover: Whether the caller had to wait for a previous holder.
    func ended(with lease: Lease, isHandover: Bool) {
        span?.end(lease.fencingToken)
        record(.acquired, isHandover: isHandover)
    }

    /// - Parameter timeout: The caller's timeout.
    func ended(with error: LockError, timeout: Duration?) {
        let outcome = Outcome(error)
        span?.end(outcome, error)
        // A timeout with another error has a cause in the session, such as a lack of room.
        let isUnavailable = if case .timedOut = error { timeout == .zero } else { false }
        record(isUnavailable ? .unavailable : outcome, isHandover: false)
    }

    private func record(_ outcome: Outcome, isHandover: Bool) {
        #if MetricsSupport
        guard let (metrics, start, key) = observed else { return }
        let (series, nanoseconds) = (metrics.series, (Uptime.now - start).nanoseconds)
        series.waiting.decrement()
        if let key { series.longestWait?.remove(key) }
        series.calls[outcome]?.increment()
        if isHandover { series.contended?.increment() }
        if outcome == .acquired || outcome == .timedOut { series.waits?.recordNanoseconds(nanoseconds) }
        guard metrics.isPartOfTotals else { return }
        metrics.totals.waiting.decrement()
        if isHandover { metrics.totals.handovers.increment() }
        metrics.totals.waits[outcome]?.recordNanoseconds(nanoseconds)
        #endif
    }
}
