import ZooKeeper

/// Decides what one instance of a scheduled job does next. Times are milliseconds since 1970 on the job's clock.
struct JobPolicy: Sendable {
    enum Decision: Equatable {
        /// Run the period. An instance that does not hold the lock acquires it, and decides again.
        case run(JobPeriod, request: JobRequest? = nil)
        case reject(JobRequest, reason: String)
        /// Wait until this time, or until the control znode changes. `nil` if the schedule has no more dates.
        case wait(until: Int64?)
        /// Wait in the same way, but publish no timetable, because the current period must run if the job is resumed.
        case awaitResumption(until: Int64?)
    }

    /// What the instance has read for one decision.
    struct Situation {
        var position: JobTimeline.Position
        var record: JobRecord?
        var control: JobControlRecord?
        /// The start of the schedule; see ``JobTimetable/since``.
        var since: Int64?
        /// When the application replaced the schedule. No later period of it is reported.
        var end: Int64 = .max
        /// Whether the instance held the job's lock when it read `record`.
        var holdsLock: Bool = false
        /// The recent pauses, which ``JobPolicy/decide(_:)`` fills in.
        fileprivate(set) var pauses: [JobControlRecord.PauseTimes] = []

        var now: Int64 { position.now }

        func isPaused(at time: Int64) -> Bool { pauses.contains { $0.contains(time) } }

        func isBeforeSchedule(_ period: JobPeriod) -> Bool { since.map { period.start < $0 } ?? false }

        /// Returns whether an earlier instance would have run the period. That is false at the job's first deployment, and
        /// once an instance has skipped the period. Version 0.3.0 publishes no timetable.
        func isAwaited(_ period: JobPeriod) -> Bool {
            control?.timetable?.announces(periodUpTo: period.start) ?? (record != nil)
        }
    }

    private let timeline: JobTimeline
    private let options: ScheduledJob.Options
    private var activity: JobActivity
    private var skipped: SkippedPeriods
    /// When this instance may retry the latest failed attempt.
    private var retry: (holder: String, time: Int64)?
    /// A period that needs no further attempt, even if the job's record is deleted.
    private var finishedPeriod: Int64?
    private var hasControl = false
    /// Until this time, the instance's clock is known to be wrong.
    private var clockIsWrongUntil: Int64?
    /// The latest attempt that was found without an outcome while this instance held the lock.
    private var interruptedHolder: String?
    private var notices: [JobNotice] = []

    init(_ timeline: JobTimeline, options: ScheduledJob.Options, startingAt now: Int64) {
        self.timeline = timeline
        self.options = options
        activity = JobActivity(startingAt: now)
        skipped = SkippedPeriods(timeline, startingAt: now)
    }

    func position(at now: Int64, record: JobRecord?) -> JobTimeline.Position {
        timeline.position(at: now, started: record?.scheduled ?? finishedPeriod)
    }

    /// Returns whether the record's attempt has failed or was interrupted. A cancelled one has not failed.
    func hasFailed(_ record: JobRecord) -> Bool {
        guard record.isCancelled != true else { return false }
        return record.outcome == .running ? interruptedHolder == record.holder : record.outcome == .failed
    }

    // MARK: Deciding

    /// Collects the notices about what has changed, and decides on a pending request or else on the current period.
    mutating func decide(_ situation: Situation) -> Decision {
        var job = situation
        job.pauses = activity.pauses(in: job.control, at: job.now)
        notices += skipped.accountForEndedPeriods(job)
        checkForRemoval(job)
        report(activity.update(from: job.control, at: job.now))
        checkForInterruption(job)
        report(skipped.accountForLatestAttempt(job, maximumAttempts: options.maximumAttempts))

        // An instance whose clock was found to be far ahead of the ZooKeeper leader's makes no attempts for a while.
        if let clockIsWrongUntil, job.now < clockIsWrongUntil { return .wait(until: clockIsWrongUntil) }
        if let request = job.control?.request {
            let decision = decide(request, at: job.now)
            // Only the instance that holds the lock really starts the run.
            if job.holdsLock, case .run(let requested, _) = decision {
                reportPeriod(passedOverBy: requested, job)
            }
            return decision
        }
        guard let period = job.position.current else { return .wait(until: job.position.next.map(timeline.dueTime)) }
        return decide(period, job)
    }

    /// A request uses the schedule without its jitter.
    private func decide(_ request: JobRequest, at now: Int64) -> Decision {
        let schedule = timeline.schedule
        if let reason = request.scheduled.flatMap({ schedule.problem(requesting: $0, at: now) }) {
            return .reject(request, reason: reason)
        }
        // Before the schedule's first date, a run gets the current time.
        let start = request.scheduled ?? schedule.period(containing: now)?.start ?? now
        return .run(JobPeriod(start: start, end: schedule.next(after: start)), request: request)
    }

    /// Decides whether the current period gets an attempt now, later or not at all.
    private mutating func decide(_ period: JobPeriod, _ job: Situation) -> Decision {
        let previous = job.record?.scheduled == period.start ? job.record : nil
        let isStarted = previous != nil
        if let previous, previous.outcome == .running {
            // An attempt without an outcome is either still running or was interrupted. Only the lock shows which, and
            // `run` acquires it before deciding again.
            let isKnownToBeInterrupted = interruptedHolder == previous.holder
            guard isKnownToBeInterrupted else { return .run(period) }
        }

        if let record = job.record, !record.allowsAttempt(for: period.start, maximumAttempts: options.maximumAttempts) {
            // Remember that the period needs no further attempt, in case the record is deleted.
            if isStarted { finishedPeriod = period.start }
            if let warning = record.warning(ifAheadOf: period) {
                report(skipped.once(.recordIsAhead(warning), for: period))
            }
            return .wait(until: period.end)
        }
        guard finishedPeriod != period.start else { return .wait(until: period.end) }

        let due = dueTime(of: period, announced: job.control?.timetable)
        // An instance is active from its start or the job's resumption, for as long as the job is not paused.
        let activeSince = activity.activeSince
        if activeSince == nil, isStarted || job.isPaused(at: due) { return skip(period, .paused, job) }

        let isLate = options.maximumLateness.map { .milliseconds(job.now - due) > $0 } ?? false
        let wasMissed = !isStarted && due < (activeSince ?? .max)
        // A period from before this schedule replaced the previous one is neither made up nor reported.
        if wasMissed, job.isBeforeSchedule(period) { return .wait(until: period.end) }
        if wasMissed, !options.makesUpMissedPeriod {
            if job.isPaused(at: due) { return skip(period, .paused, job) }
            guard job.isAwaited(period) else { return skip(period, .missed, job) }
        }
        if isLate { return skip(period, .late, job) }
        guard let activeSince else { return .awaitResumption(until: period.end) }

        // Only a failure delays the next attempt, and a cancellation because an instance was stopping does not count as
        // one. After a crash, the session timeout has already provided a delay.
        guard let previous, previous.outcome == .failed, previous.isCancelled != true else { return .run(period) }
        let time = retryTime(after: previous, in: period, activeSince: activeSince, at: job.now)
        return job.now < time ? .wait(until: min(time, period.end ?? .max)) : .run(period)
    }

    /// If the instances that this one replaces were waiting for this period or an earlier one, the period is neither
    /// missed nor late before the time that they announced.
    private func dueTime(of period: JobPeriod, announced: JobTimetable?) -> Int64 {
        guard let announced, announced.announces(periodUpTo: period.start), let due = announced.due else {
            return period.due
        }
        return max(period.due, due)
    }

    /// Reports the current period as skipped if it has had no attempt, and the requested run is for a later one.
    ///
    /// With jitter, the next period can be requested while it is waiting for its delay. Completing it ends the current one.
    private mutating func reportPeriod(passedOverBy requested: JobPeriod, _ job: Situation) {
        guard let current = job.position.current, current.start < requested.start, !job.isBeforeSchedule(current) else {
            return
        }
        if let attempted = job.record?.scheduled, attempted >= current.start { return }
        let reason: JobNotice.SkipReason = job.isPaused(at: current.due) ? .paused : .missed
        report(skipped.skip(current, reason, job))
    }

    private mutating func skip(_ period: JobPeriod, _ reason: JobNotice.SkipReason, _ job: Situation) -> Decision {
        report(skipped.skip(period, reason, job))
        return .wait(until: period.end)
    }

    // MARK: Retries

    /// Returns when this instance may retry a failed attempt. It is chosen once, so later reads do not postpone it.
    private mutating func retryTime(after attempt: JobRecord, in period: JobPeriod, activeSince: Int64, at now: Int64)
        -> Int64
    {
        if let retry, retry.holder == attempt.holder { return retry.time }
        // The other instance's clock may differ, so use its time only for a failure from before this one was active.
        let end = attempt.started + (attempt.duration ?? 0)
        let failureTime = end < activeSince ? end : now
        let time = failureTime + retryDelay(in: period, afterFailures: attempt.countedAttempts)
        retry = (attempt.holder, time)
        return time
    }

    /// Delays this instance's retry of its own attempt, so that another instance goes first.
    mutating func recordFailure(of attempt: JobRecord, in period: JobPeriod, at now: Int64) {
        let delay = retryDelay(in: period, afterFailures: attempt.countedAttempts)
        let headStart = retryDelay(in: period, afterFailures: 1)
        retry = (attempt.holder, now + delay + headStart)
    }

    private func retryDelay(in period: JobPeriod, afterFailures count: Int) -> Int64 {
        let tenthOfPeriod = period.length.map { $0 / 10 } ?? .seconds(86_400)
        let limit = min(options.maximumRetryDelay ?? options.retryDelay, tenthOfPeriod)
        let doublings = max(0, min(count - 1, 30))
        return min(limit, min(limit, options.retryDelay) * (1 << doublings)).milliseconds
    }

    // MARK: Other events

    /// See ``JobActivity/beginRead(at:)``.
    mutating func beginRead(at now: Int64) { activity.beginRead(at: now) }

    /// See ``SkippedPeriods/takeOver(at:)``.
    mutating func takeOver(at time: Int64) { skipped.takeOver(at: time) }

    /// Stops this instance from making attempts until its clock is corrected or its next period is due.
    mutating func recordWrongClock(at now: Int64) {
        clockIsWrongUntil = timeline.position(at: now).next.map(timeline.dueTime) ?? now + Milliseconds.hour
    }

    /// Converts the times that were read from the clock before it was set forwards by `correction`.
    mutating func correctClock(by correction: Int64) {
        guard correction != 0 else { return }
        activity.correctClock(by: correction)
        skipped.correctClock(by: correction)
        retry?.time += correction
        finishedPeriod = nil
        clockIsWrongUntil = nil
    }

    /// Removing a job also deletes its pause and its failed attempts, which must not start a run.
    private mutating func checkForRemoval(_ job: Situation) {
        if hasControl, job.control == nil {
            finishedPeriod = job.position.current?.start
            report(.removed)
        }
        hasControl = job.control != nil
    }

    private mutating func checkForInterruption(_ job: Situation) {
        guard job.holdsLock, let record = job.record, record.outcome == .running, interruptedHolder != record.holder
        else { return }
        interruptedHolder = record.holder
        let isLast = record.countedAttempts >= options.maximumAttempts
        if !record.isPeriodStopped { report(.interrupted(record, isLast: isLast)) }
    }

    // MARK: Notices

    private mutating func report(_ notice: JobNotice?) { if let notice { notices.append(notice) } }

    /// Returns what has to be reported since the previous call.
    mutating func takeNotices() -> [JobNotice] {
        defer { notices = [] }
        return notices
    }
}
