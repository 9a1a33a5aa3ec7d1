/// Decides whether one instance of a scheduled job should attempt a period.
struct JobPolicy: Sendable {
    enum Decision: Equatable {
        case run
        /// The attempt with this number has failed, so wait for the retry delay first.
        case delayRetry(after: Int)
        /// The period is complete, has no attempts left, was missed, or has been overtaken by a later one.
        case skip
    }

    /// When this instance started, in milliseconds since 1970.
    var startTime: Int64
    var maximumAttempts: Int
    var makesUpMissedPeriod: Bool
    /// The latest failed attempt for which this instance has already waited.
    var awaitedFailure: (period: Int64, attempt: Int)?

    func decision(for period: Int64, given record: JobRecord?) -> Decision {
        guard record?.allowsAttempt(for: period, maximumAttempts: maximumAttempts) ?? true else { return .skip }
        guard let record, record.scheduled == period else {
            return period >= startTime || makesUpMissedPeriod ? .run : .skip
        }
        // After a crash, the session timeout has already provided a delay.
        let hasWaited = awaitedFailure.map { $0 == (period, record.attempt) } ?? false
        return record.outcome == .failed && !hasWaited ? .delayRetry(after: record.attempt) : .run
    }
}
