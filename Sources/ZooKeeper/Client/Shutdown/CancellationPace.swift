/// Decides how many threads ``BodyCancellations`` needs, from the jobs that its threads have finished.
///
/// A job that has only begun shows nothing, because its handler may never return.
struct CancellationPace {
    /// About the time that it takes to start a thread.
    static let threadCost: Duration = .microseconds(50)
    /// The default stop margin. A longer one gives bodies more time to stop, and must not postpone their cancellation.
    static let longestMargin: Duration = .milliseconds(600)

    var stopMargin: Duration = longestMargin { didSet { stopMargin = min(stopMargin, Self.longestMargin) } }
    /// The threads that are starting, working or blocked.
    var threadCount: Int = 0
    /// The jobs that have finished in the current interval, and the CPU time that they have used.
    var finished: (count: Int, cpuTime: Duration) = (0, .zero)

    /// Returns how many threads to add, so that the last job begins within a quarter of the stop margin if possible.
    ///
    /// A job typically cancels a lock's body, which runs the application's cancellation handlers. The stop margin is
    /// the time that is left to stop the bodies before their lease expires. Its other three quarters are for the
    /// bodies, and for more threads in case the last handlers are the slow ones.
    ///
    /// - Parameters:
    ///   - interval: The length of the current interval.
    ///   - delay: How long the queue has not been empty.
    func threadsToAdd(waitingCount: Int, interval: Duration, delay: Duration) -> Int {
        // If no job has finished, all threads may be blocked, so double their number. Without any threads, start one.
        guard threadCount > 0, finished.count > 0 else { return min(waitingCount, max(threadCount, 1)) }
        let jobTime = interval * threadCount / finished.count
        let timeLeft = stopMargin / 4 - delay
        // At the current pace, the waiting jobs take `interval * waitingCount / finished.count`.
        let isBehind = interval * waitingCount > timeLeft * finished.count
        guard isBehind else {
            // One more thread for slow handlers costs little, and leaves more of the margin to the bodies.
            return min(waitingCount, jobTime > Self.threadCost * 5 ? 1 : 0)
        }
        // Many threads help only with handlers that wait. They would delay quick or CPU-bound ones, by competing for the
        // CPUs and for any mutex that the handlers share.
        if jobTime <= Self.threadCost { return threadCount == 1 ? 1 : 0 }
        let areHandlersWaiting = finished.cpuTime < interval / 2
        return min(waitingCount, areHandlersWaiting ? threadCount : 1)
    }
}
