/// Decides how many threads ``BodyCancellations`` needs, from the jobs that its threads have finished.
///
/// A job that has only begun shows nothing, because its handler may never return.
struct CancellationPace {
    /// About the time that it takes to start a thread.
    static let threadCost: Duration = .microseconds(50)
    /// The default stop margin. A longer one gives bodies more time to stop, and must not postpone their cancellation.
    static let longestMargin: Duration = .milliseconds(600)

    var stopMargin: Duration = longestMargin
    /// The threads that are starting, working or blocked.
    var threadCount: Int = 0
    /// The jobs that have finished in the current interval.
    var finishedCount: Int = 0

    /// Doubles the threads unless, at their current rate, they take the last job within a quarter of the stop margin.
    ///
    /// The rest of the margin is for the bodies, and for more threads in case the last handlers are the slow ones.
    ///
    /// - Parameters:
    ///   - interval: The time in which `finishedCount` jobs have finished.
    ///   - delay: How long the queue has not been empty.
    func threadsToAdd(waitingCount: Int, interval: Duration, delay: Duration) -> Int {
        guard threadCount > 0, finishedCount > 0 else { return min(waitingCount, max(threadCount, 1)) }
        // Jobs that take less time than starting a thread are limited by the CPUs. More threads would only compete for
        // those, and for any mutex that the handlers share.
        if interval * threadCount < Self.threadCost * finishedCount { return 0 }
        let timeLeft = min(stopMargin, Self.longestMargin) / 4 - delay
        return interval * waitingCount > timeLeft * finishedCount ? min(waitingCount, threadCount) : 0
    }
}
