import _ZooKeeperMutex

/// Accounts for the periods that one instance of a job does not run, so that it reports each of them once.
struct SkippedPeriods: Sendable {
    /// The most periods that are counted after a gap, which limits the search through the schedule.
    static let maximumCount: Int = 1000

    private let timeline: JobTimeline
    /// When the instance became responsible for the job, which can be long before its first decision.
    private var startTime: Int64
    /// Every period that is scheduled up to this time has been attempted or reported.
    private var accountedThrough: Int64?
    /// The period in the job's record, which this instance remembers if the job is removed.
    private var attemptedPeriod: Int64?
    private var reportedPeriod: Int64?
    /// The latest period that has ended with attempts left, once that has been reported.
    private var unfinishedPeriod: Int64?
    private var hasDecided: Bool = false

    init(_ timeline: JobTimeline, startingAt startTime: Int64) {
        self.timeline = timeline
        self.startTime = startTime
    }

    mutating func correctClock(by correction: Int64) { startTime += correction }

    /// Leaves exactly the periods up to `time` to a predecessor, whatever that has published.
    mutating func takeOver(at time: Int64) { accountedThrough = timeline.position(at: time).reached }

    // MARK: Earlier periods

    /// Returns the notices for the periods that have ended without an attempt.
    mutating func accountForEndedPeriods(_ job: JobPolicy.Situation) -> [JobNotice] {
        // This is the current time, or just before the scheduled time of a period that is still waiting for its jitter.
        let reached = job.position.reached
        // Instances publish their next period in the control znode's timetable, and have then accounted for all earlier
        // ones. If there is no next period, they have accounted for all.
        let published = job.control?.timetable.map { ($0.next ?? .max) - 1 }
        // A new instance continues from there, or else from the latest attempt. It also accounts for every
        // period since its own start.
        var initial: Int64 { min(published ?? job.record?.scheduled ?? .max, timeline.position(at: startTime).reached) }
        // A remembered or stored time can be ahead of this clock, but must not cover periods that are still to come.
        let known = min(reached, accountedThrough ?? initial)
        accountedThrough = known
        // If the job has been removed, only this instance still knows that the period had an attempt.
        attemptedPeriod = job.record?.scheduled ?? attemptedPeriod.map { min($0, reached) }
        guard let current = job.position.current else { return [] }
        accountedThrough = max(known, current.start - 1)

        // No period up to the latest attempt or the start of the schedule counts as skipped.
        var start = known
        if let attemptedPeriod { start = max(start, attemptedPeriod) }
        if let since = job.since { start = max(start, since) }
        let ended = periods(after: start, before: current.start).prefix { $0 <= job.end }
        let skipped = Dictionary(grouping: ended) { period -> JobNotice.SkipReason in
            job.isPaused(at: timeline.dueTime(of: period)) ? .paused : .missed
        }
        return JobNotice.SkipReason.allCases.compactMap { reason in
            guard let periods = skipped[reason], let first = periods.first else { return nil }
            return .skipped(from: first, count: periods.count, reason)
        }
    }

    /// Returns a notice if the period of the latest attempt has ended while it was still waiting for another.
    mutating func accountForLatestAttempt(_ job: JobPolicy.Situation, maximumAttempts: Int) -> JobNotice? {
        let isFirstDecision = !exchange(&hasDecided, with: true)
        guard let record = job.record, let current = job.position.current, record.scheduled < current.start,
            record.allowsAttempt(for: record.scheduled, maximumAttempts: maximumAttempts)
        else { return nil }
        // Only the lock shows that an attempt without an outcome is no longer running.
        guard record.outcome == .failed || job.holdsLock else { return nil }
        let isNew = exchange(&unfinishedPeriod, with: record.scheduled) != record.scheduled
        // An earlier instance has made this report before it skipped the current period.
        let isReportedByOther = isFirstDecision && !job.isAwaited(current) && job.since == nil
        guard isNew, !isReportedByOther, reportedPeriod != record.scheduled else { return nil }
        return .unfinished(period: record.scheduled)
    }

    /// Returns the scheduled times between `start` and `end`, excluding both, up to ``maximumCount`` of them.
    private func periods(after start: Int64, before end: Int64) -> [Int64] {
        let hasTimeInBetween = start < end - 1
        guard hasTimeInBetween else { return [] }
        var periods: [Int64] = []
        while periods.count < Self.maximumCount, let next = timeline.schedule.next(after: periods.last ?? start),
            next < end
        {
            periods.append(next)
        }
        return periods
    }

    // MARK: The current period

    /// Records that the period gets no further attempt, and returns a notice unless it has been reported.
    mutating func skip(_ period: JobPeriod, _ reason: JobNotice.SkipReason, _ job: JobPolicy.Situation) -> JobNotice? {
        guard period.start <= job.end else { return nil }
        let isStarted = job.record?.scheduled == period.start
        if !isAccountedFor(period) {
            accountedThrough = period.start
        } else if !isStarted {
            return nil
        }
        return once(.skipped(from: period.start, count: 1, reason), for: period)
    }

    /// Returns `notice` if it is the first one for the period.
    mutating func once(_ notice: JobNotice, for period: JobPeriod) -> JobNotice? {
        guard reportedPeriod != period.start else { return nil }
        reportedPeriod = period.start
        return notice
    }

    private func isAccountedFor(_ period: JobPeriod) -> Bool {
        guard let accountedThrough else { return false }
        return period.start <= accountedThrough
    }
}
