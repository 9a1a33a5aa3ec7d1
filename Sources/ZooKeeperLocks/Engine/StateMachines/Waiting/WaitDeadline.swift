import ZooKeeper

/// Decides whether a waiter leaves its queue when its timer fires. It is a pure value.
struct WaitDeadline: Sendable {
    /// Set while the call would leave a crowded queue before its own timeout; see ``CancellationHistory``.
    @Boxed var firstAttempt: AdmissionDemand.Timeout? = nil
    private(set) var hasUsedOvertime: Bool = false

    /// Returns the time until the next decision, or `nil` if the waiter leaves now.
    ///
    /// If callers keep being cancelled, a call makes a *first attempt* with a shorter timeout, after which it leaves
    /// and makes a second one from the back of the queue.
    ///
    /// - Parameters:
    ///   - limit: The call's own timeout.
    ///   - isInCrowd: Whether the queue is crowded, and the waiter is not next in line.
    ///   - overtime: Returns how long the waiter stays after a timeout of the given length, if at all; see
    ///     ``Overtime``.
    mutating func extend(
        limit: AdmissionDemand.Timeout?, at now: @autoclosure () -> Uptime, isInCrowd: @autoclosure () -> Bool,
        overtime: (Duration) -> Duration?
    ) -> Duration? {
        let mayUseOvertime = !hasUsedOvertime
        hasUsedOvertime = true
        guard let firstAttempt else {
            // The call's own timeout has expired.
            return mayUseOvertime ? limit.flatMap { overtime($0.length) } : nil
        }

        // The shorter timeout of a first attempt has expired. A call without its own timeout can wait indefinitely.
        let remainder = limit.map { $0.end - now() } ?? .seconds(Int32.max)
        guard remainder > .zero, isInCrowd() else {
            // A second attempt would not help, so the call stays until its own timeout, which may get overtime again.
            self = WaitDeadline()
            return remainder
        }
        return mayUseOvertime ? overtime(firstAttempt.length).map { min($0, remainder) } : nil
    }
}
