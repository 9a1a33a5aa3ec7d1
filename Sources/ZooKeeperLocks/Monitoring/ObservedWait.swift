import ZooKeeper

#if MetricsSupport
internal import CoreMetrics
#endif

/// Records the metrics and the span for one wait, starting when the lock is requested.
final class ObservedWait: Sendable {
    enum Outcome: String, CaseIterable {
        case acquired
        /// A call that does not wait found the lock held. The totals and the spans report this as `timedOut`.
        case unavailable
        case timedOut = "timed_out"
        case cancelled
        /// The client had too many waiting calls.
        case rejected
        case failed

        init(_ error: LockError) {
            switch error {
            case _ where error.isTimeout: self = .timedOut
            case .cancelled: self = .cancelled
            // A shutdown ends waits on purpose, so it is not a failure that should raise an alert.
            case .session(let error) where error.code == .closed: self = .cancelled
            case .session(let error) where error.code == .tooManyWaitingCalls: self = .rejected
            default: self = .failed
            }
        }
    }

    private let span: LockSpan?
    #if MetricsSupport
    private let observed: (metrics: LockMetrics, start: Uptime, key: UInt64?)?
    #endif

    /// Returns `nil` if the application has neither metrics nor a tracer.
    static func start(_ lockQueue: LockQueue) -> ObservedWait? {
        let span = LockSpan.start("zookeeper.lock.wait", lockQueue.path)
        return span == nil && lockQueue.metrics == nil ? nil : ObservedWait(lockQueue, span)
    }

    /// Counts the wait in the lock's own series, and in the totals of all locks, which omit elections and jobs.
    private init(_ lockQueue: LockQueue, _ span: LockSpan?) {
        self.span = span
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

    /// Ends a wait without counting it, because its recipe repeats it or reports the failure.
    func discard() {
        span?.end(nil as (any Error)?)
        record(nil, isHandover: false)
    }

    /// Counts a call that was rejected without having begun a wait.
    static func recordRejection(in metrics: LockMetrics?) {
        #if MetricsSupport
        metrics?.series.calls[.rejected]?.increment()
        #endif
    }

    /// Records the wait's end in the lock's own series, and in the totals of all locks, which omit elections and jobs.
    ///
    /// - Parameter outcome: How the wait ended, or `nil` to remove it from the gauges without counting it.
    private func record(_ outcome: Outcome?, isHandover: Bool) {
        #if MetricsSupport
        guard let (metrics, start, key) = observed else { return }
        let series = metrics.series
        let nanoseconds = (Uptime.now - start).nanoseconds
        series.waiting.decrement()
        if let key { series.longestWait?.remove(key) }
        if metrics.isPartOfTotals { metrics.totals.waiting.decrement() }
        guard let outcome else { return }
        series.calls[outcome]?.increment()
        if isHandover { series.contended?.increment() }
        let isFullWait = outcome == .acquired || outcome == .timedOut
        if isFullWait { series.waits?.recordNanoseconds(nanoseconds) }
        guard metrics.isPartOfTotals else { return }
        if isHandover { metrics.totals.handovers.increment() }
        metrics.totals.waits[outcome]?.recordNanoseconds(nanoseconds)
        #endif
    }
}
