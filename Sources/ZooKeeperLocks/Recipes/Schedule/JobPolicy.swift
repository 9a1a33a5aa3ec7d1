import ZooKeeper

/// Decides what one instance of a scheduled job does next. Times are milliseconds since 1970 on the job's clock.
struct JobPolicy: Sendable {
    enum Decision: Equatable {
        /// Run the period. An instance that does not hold the lock acquires it, and decides again.
        case run(JobPeriod, request: JobRequest? = nil)
        case reject(JobRequest, reason: String)
        /// Wait until this time, or until the control znode changes. `nil` if the schedule has no more dates.
        case wait(until: Int64?)
        /// The period is missed unless another instance runs it late. Call ``recordLock(isBusy:in:at:)``.
        case checkLock(JobPeriod)
    }

    /// The most periods that are counted after a gap, which limits the search through the schedule.
    static let maximumCountedPeriods = 1000
    /// How far an operator's clock may be behind before the time of a resumption is ignored.
    private static let toleratedSkew: Int64 = 60_000

    private let schedule: JobSchedule
    private let options: ScheduledJob.Options
    private let jitter: JobJitter
    /// When this instance started or the job was resumed, or `nil` while the job is paused.
    private var activeSince: Int64?
    /// When this instance last found the job paused.
    private var lastSeenPaused: Int64 = 0
    private var readStart: Int64?
    /// When this instance may retry the latest failed attempt.
    private var retry: (holder: String, time: Int64)?
    /// A period that needs no further attempt, even if the job's record is deleted.
    private var finishedPeriod: Int64?
    private var hasControl = false
    /// Until this time, the instance's clock is known to be wrong.
    private var wrongUntil: Int64?
    /// The latest attempt that was found without an outcome while this instance held the lock.
    private var interruptedHolder: String?
    /// Every period that starts up to this time has been attempted or reported.
    private var accountedThrough: Int64?
    private var reportedPeriod: Int64?
    /// When a period that began before this instance counts as missed. The time is `.max` while the lock is busy.
    private var miss: (period: Int64, time: Int64)?
    private var notices: [JobNotice] = []

    init(_ schedule: JobSchedule, options: ScheduledJob.Options, jitter: JobJitter = .init(), startingAt now: Int64) {
        (self.schedule, self.options, self.jitter, activeSince) = (schedule, options, jitter, now)
    }

    /// Records when the read for the next decision starts. The job may be resumed before a slow read has ended.
    mutating func beginRead(at now: Int64) { readStart = now }

    /// Returns what has to be reported since the previous call.
    mutating func takeNotices() -> [JobNotice] {
        defer { notices = [] }
        return notices
    }

    /// - Parameters:
    ///   - since: The start of the schedule; see ``JobTimetable/since``.
    ///   - holdsLock: Whether the instance held the job's lock when it read `record`.
    mutating func decide(
        at now: Int64, record: JobRecord?, control: JobControlRecord?, since: Int64?, holdsLock: Bool
    ) -> Decision {
        let period = schedule.period(containing: now)
        let pauseTimes = pauseTimes(in: control, at: now)
        accountForPeriods(before: period, at: now, record: record, control: control, since: since, pause: pauseTimes)
        // Removing a job also deletes its pause and its failed attempts, which must not start a run.
        if hasControl, control == nil {
            finishedPeriod = period?.start
            notices.append(.removed)
        }
        hasControl = control != nil
        if let pause = control?.pause {
            if activeSince != nil { notices.append(.paused(pause)) }
            (activeSince, lastSeenPaused) = (nil, readStart ?? now)
        } else if activeSince == nil {
            if hasControl { notices.append(.resumed) }
            activeSince = pauseTimes?.end ?? now
        }
        if holdsLock, let record, record.outcome == .running, interruptedHolder != record.holder {
            interruptedHolder = record.holder
            let isLast = record.countedAttempts >= options.maximumAttempts
            if !record.isPeriodStopped { notices.append(.interrupted(record, isLast: isLast)) }
        }
        if let wrongUntil, now < wrongUntil { return .wait(until: wrongUntil) }
        if let request = control?.request { return decide(request, in: period, at: now) }
        guard let period else { return .wait(until: schedule.next(after: now)) }
        return decide(period, at: now, record: record, stored: control?.timetable, since: since, pause: pauseTimes)
    }

    /// Returns the times of the latest pause. What this instance has seen takes precedence over the operators' clocks.
    private func pauseTimes(in control: JobControlRecord?, at now: Int64) -> JobControlRecord.PauseTimes? {
        guard activeSince == nil else { return control?.latestPause }
        guard control?.pause == nil else { return .init(start: .min) }
        // A run or an outage can keep the instance from seeing the resumption until a later period.
        guard let end = control?.latestPause?.end, end >= lastSeenPaused - Self.toleratedSkew else {
            return .init(start: .min, end: now)
        }
        return .init(start: .min, end: min(now, max(end, lastSeenPaused + 1)))
    }

    private func decide(_ request: JobRequest, in current: JobPeriod?, at now: Int64) -> Decision {
        if let reason = request.scheduled.flatMap({ schedule.problem(requesting: $0, at: now) }) {
            return .reject(request, reason: reason)
        }
        // Before the schedule's first date, a run gets the current time.
        let start = request.scheduled ?? current?.start ?? now
        return .run(JobPeriod(start: start, end: schedule.next(after: start)), request: request)
    }

    private mutating func decide(
        _ period: JobPeriod, at now: Int64, record: JobRecord?, stored: JobTimetable?, since: Int64?,
        pause: JobControlRecord.PauseTimes?
    ) -> Decision {
        let previous = record?.scheduled == period.start ? record : nil
        // Only the lock shows whether the attempt is still running.
        if let previous, previous.outcome == .running, interruptedHolder != previous.holder { return .run(period) }
        if let record, !record.allowsAttempt(for: period.start, maximumAttempts: options.maximumAttempts) {
            if previous != nil { finishedPeriod = period.start }
            if let warning = record.warning(ifAheadOf: period) { report(.recordIsAhead(warning), for: period) }
            return .wait(until: period.end)
        }
        guard finishedPeriod != period.start else { return .wait(until: period.end) }
        let (isStarted, due) = (previous != nil, dueTime(ofPeriodAt: period.start))
        guard isStarted || due <= now else { return .wait(until: due) }
        guard let activeSince else { return skip(period, .paused, isStarted: isStarted) }
        // The instances that this one replaces may have announced a longer jitter.
        let latestDue = stored?.next == period.start ? max(due, stored?.due ?? due) : due
        let isLate = options.maximumLateness.map { .milliseconds(now - latestDue) > $0 } ?? false
        if !isStarted, period.start < activeSince {
            guard period.start >= since ?? .min else { return .wait(until: period.end) }
            guard options.makesUpMissedPeriod || activeSince <= latestDue else {
                if pause?.contains(due) == true { return skip(period, .paused, isStarted: false) }
                let isDecided =
                    isLate || accountedThrough ?? .min >= period.start || missTime(of: period) ?? .max <= now
                return isDecided ? skip(period, .missed, isStarted: false) : .checkLock(period)
            }
        }
        if isLate { return skip(period, .late, isStarted: isStarted) }
        // After a crash, the session timeout has already provided a delay.
        guard let previous, previous.outcome == .failed, previous.isCancelled != true else { return .run(period) }
        if retry?.holder != previous.holder {
            // The other instance's clock may differ, so use its time only for a failure that this one has not seen.
            let end = previous.started + (previous.duration ?? 0)
            let delay = delay(in: period, afterFailures: previous.countedAttempts)
            retry = (previous.holder, (end < activeSince ? end : now) + delay)
        }
        guard let time = retry?.time, now < time else { return .run(period) }
        return .wait(until: min(time, period.end ?? .max))
    }

    /// Delays this instance's retry of its own attempt, so that another instance goes first.
    mutating func recordFailure(of attempt: JobRecord, in period: JobPeriod, at now: Int64) {
        let delays = [attempt.countedAttempts, 1].map { delay(in: period, afterFailures: $0) }
        retry = (attempt.holder, delays.reduce(now, +))
    }

    /// Stops this instance from making attempts until its clock is corrected or its next period starts.
    mutating func recordWrongClock(at now: Int64) { wrongUntil = schedule.next(after: now) ?? now + 3_600_000 }

    /// Converts the times that were read from the clock before it was set forwards by `correction`.
    mutating func correctClock(by correction: Int64) {
        guard correction != 0 else { return }
        activeSince? += correction
        lastSeenPaused += correction
        readStart? += correction
        retry?.time += correction
        (finishedPeriod, wrongUntil) = (nil, nil)
    }

    private func dueTime(ofPeriodAt start: Int64) -> Int64 { start + jitter.delay(ofPeriodAt: start, in: schedule) }

    private func delay(in period: JobPeriod, afterFailures count: Int) -> Int64 {
        let limit = min(
            options.maximumRetryDelay ?? options.retryDelay, period.length.map { $0 / 10 } ?? .seconds(86_400))
        return min(limit, min(limit, options.retryDelay) * (1 << max(0, min(count - 1, 30)))).milliseconds
    }

    // MARK: Skipped periods

    /// Returns when to decide again, unless the lock or the control znode changes first.
    mutating func recordLock(isBusy: Bool, in period: JobPeriod, at now: Int64) -> Int64 {
        // Between two runs, an instance releases the lock and acquires it again.
        let time = isBusy ? .max : missTime(of: period).map { min($0, now + 1000) } ?? now
        miss = (period.start, time)
        return min(time, period.end ?? now + 86_400_000)
    }

    private func missTime(of period: JobPeriod) -> Int64? { miss?.period == period.start ? miss?.time : nil }

    private mutating func skip(_ period: JobPeriod, _ reason: JobNotice.SkipReason, isStarted: Bool) -> Decision {
        if isStarted || accountedThrough ?? .min < period.start {
            report(.skipped(from: period.start, count: 1, reason), for: period)
            accountedThrough = max(accountedThrough ?? .min, period.start)
        }
        return .wait(until: period.end)
    }

    private mutating func report(_ notice: JobNotice, for period: JobPeriod) {
        if reportedPeriod != period.start { notices.append(notice) }
        reportedPeriod = period.start
    }

    /// Reports the periods that have ended without an attempt.
    private mutating func accountForPeriods(
        before period: JobPeriod?, at now: Int64, record: JobRecord?, control: JobControlRecord?, since: Int64?,
        pause: JobControlRecord.PauseTimes?
    ) {
        // Earlier instances have accounted for the periods before the one that they last published.
        let published = control?.timetable.map { ($0.next ?? .max) - 1 }
        let known = min(now, accountedThrough ?? published ?? record?.scheduled ?? now)
        accountedThrough = max(known, period.map { $0.start - 1 } ?? known)
        guard let period, case let start = max(known, record?.scheduled ?? .min, since ?? .min),
            start < period.start - 1, let first = schedule.next(after: start), first < period.start
        else { return }
        let starts = sequence(first: first) { [schedule] in schedule.next(after: $0) }
            .lazy.prefix(Self.maximumCountedPeriods).prefix { $0 < period.start }
        let skipped: [JobNotice.SkipReason: [Int64]] = Dictionary(grouping: starts) {
            pause?.contains(dueTime(ofPeriodAt: $0)) == true ? .paused : .missed
        }
        for reason in JobNotice.SkipReason.allCases {
            guard let starts = skipped[reason], let first = starts.first else { continue }
            notices.append(.skipped(from: first, count: starts.count, reason))
        }
    }
}
