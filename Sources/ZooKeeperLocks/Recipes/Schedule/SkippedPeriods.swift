/// Accounts for the periods that one instance of a job does not run, so that it reports each of them once.
struct SkippedPeriods: Sendable {
    /// The most periods that are counted after a gap, which limits the search through the schedule.
    static let maximumCount: Int = 1000

    private let timeline: JobTimeline
    /// Every period that is scheduled up to this time has been attempted or reported.
    private var accountedThrough: Int64?
    /// The period in the job's record, which this instance remembers if the job is removed.
    private var attemptedPeriod: Int64?
    private var reportedPeriod: Int64?
    /// When a period that began before this instance counts as missed. The time is `.max` while the lock is busy.
    private var miss: (period: Int64, time: Int64)?

    init(_ timeline: JobTimeline) { self.timeline = timeline }

    // MARK: Earlier periods

    /// Returns the notices for the periods that have ended without an attempt.
    mutating func accountForEndedPeriods(_ job: JobPolicy.Situation, pause: JobControlRecord.PauseTimes?) -> [JobNotice]
    {
        // This is the current time, or just before the scheduled time of a period that is still waiting for its jitter.
        let reached = job.position.reached
        // Instances publish their next period in the control znode's timetable, and have then accounted for all earlier
        // ones. If there is no next period, they have accounted for all.
        let published = job.control?.timetable.map { ($0.next ?? .max) - 1 }
        // A new instance continues from there, or else from the latest attempt. A new job has nothing to account for.
        let initial = published ?? job.record?.scheduled ?? reached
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
        let skipped = Dictionary(grouping: periods(after: start, before: current.start)) {
            period -> JobNotice.SkipReason in
            pause?.contains(timeline.dueTime(of: period)) == true ? .paused : .missed
        }
        return JobNotice.SkipReason.allCases.compactMap { reason in
            guard let periods = skipped[reason], let first = periods.first else { return nil }
            return .skipped(from: first, count: periods.count, reason)
        }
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
    mutating func skip(_ period: JobPeriod, _ reason: JobNotice.SkipReason, isStarted: Bool) -> JobNotice? {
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

    /// Returns whether there is no need to wait any longer for another instance to run the period.
    func isKnownToBeMissed(_ period: JobPeriod, at now: Int64) -> Bool {
        if isAccountedFor(period) { return true }
        guard let miss, miss.period == period.start else { return false }
        return miss.time <= now
    }

    /// Records from when the period counts as missed. It became due before this instance could run it, but another
    /// instance may still do so while the job's lock is busy.
    ///
    /// - Returns: When to decide again, unless the lock or the control znode changes first.
    mutating func recordLock(isBusy: Bool, in period: JobPeriod, at now: Int64) -> Int64 {
        let notWhileBusy = Int64.max
        let missTime: Int64
        if isBusy {
            missTime = notWhileBusy
        } else if let miss, miss.period == period.start {
            // Between two runs, an instance releases the lock and acquires it again. A lock that was busy must
            // therefore stay free for a moment. If an earlier check has already found it free, that check's time stays.
            missTime = min(miss.time, now + Milliseconds.second)
        } else {
            missTime = now
        }
        miss = (period.start, missTime)
        return min(missTime, period.end ?? now + Milliseconds.day)
    }

    private func isAccountedFor(_ period: JobPeriod) -> Bool {
        guard let accountedThrough else { return false }
        return period.start <= accountedThrough
    }
}
