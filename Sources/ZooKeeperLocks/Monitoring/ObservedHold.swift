import ZooKeeper

#if MetricsSupport
internal import CoreMetrics
#endif

/// Records the metrics for one hold of a lock or a batch.
///
/// This is a class, so that a holder without a metrics backend stores and copies only an empty reference.
final class ObservedHold: Sendable {
    #if MetricsSupport
    private let metrics: LockMetrics
    private let start = Uptime.now
    private let key: UInt64?
    #endif

    init(_ metrics: LockMetrics) {
        #if MetricsSupport
        self.metrics = metrics
        key = metrics.series.longestHold?.add(start)
        metrics.series.held?.increment()
        if metrics.isPartOfTotals { metrics.totals.held.increment() }
        #endif
    }

    /// Records the end of the hold in the lock's own series, and in the totals of all locks. Apart from their losses,
    /// elections and jobs are not part of the totals.
    ///
    /// - Parameter loss: Why the hold was lost, or `nil` if it was released.
    func ended(by loss: LossReason?) {
        #if MetricsSupport
        let series = metrics.series
        let nanoseconds = (Uptime.now - start).nanoseconds
        if let key { series.longestHold?.remove(key) }
        series.held?.decrement()
        series.holds?.recordNanoseconds(nanoseconds)
        if let loss {
            recordPartialLoss(loss)
            // The total includes elections and jobs, because it is the series that existing alerts on losses use.
            metrics.totals.lost.increment()
        }
        guard metrics.isPartOfTotals else { return }
        metrics.totals.held.decrement()
        metrics.totals.holds.recordNanoseconds(nanoseconds)
        #endif
    }

    /// Counts a loss that need not end the hold, such as that of one item in a batch.
    func recordPartialLoss(_ reason: LossReason) {
        #if MetricsSupport
        metrics.series.lost[LossCause(reason)]?.increment()
        #endif
    }
}
