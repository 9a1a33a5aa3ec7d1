/// Decides when one instance of a job publishes its timetable, and notices other instances that have another schedule.
struct TimetablePolicy: Sendable {
    /// How far the timetable of a paused job may fall behind, in milliseconds.
    private static let lagWhilePaused: Int64 = 10_000

    private let timeline: JobTimeline
    /// When the instance became responsible for the job, which can be long before its first decision.
    private var startTime: Int64
    /// The timetable that this instance last published or found published.
    private var published: JobTimetable?
    /// What the previous call of ``compare(_:record:at:)`` received.
    private var seen: (timetable: JobTimetable?, holder: String?)?

    init(_ timeline: JobTimeline, startingAt startTime: Int64) {
        self.timeline = timeline
        self.startTime = startTime
    }

    private var schedule: JobSchedule { timeline.schedule }

    /// Returns this instance's timetable.
    func timetable(at position: JobTimeline.Position, replacing stored: JobTimetable?, record: JobRecord?)
        -> JobTimetable
    {
        var timetable = JobTimetable(schedule: schedule.summary, next: position.next)
        if let delay = position.next.map(timeline.delay), delay > 0 { timetable.delay = delay }
        let isLate = published == nil && startTime < position.now
        let start = isLate ? timeline.position(at: startTime, started: record?.scheduled) : position
        timetable.since = startOfSchedule(at: start, replacing: stored, record: record)
        return timetable
    }

    /// Returns ``JobTimetable/since``, which is when this schedule replaced one that had missed nothing, or `nil` if it
    /// is not known to have done so. Periods that are scheduled earlier do not count as missed.
    ///
    /// - Parameter stored: The timetable in the control znode, which announces the next period of the schedule that was
    ///   last published. It is ignored if it comes from an external scheduler, such as cron.
    private func startOfSchedule(at position: JobTimeline.Position, replacing stored: JobTimetable?, record: JobRecord?)
        -> Int64?
    {
        let now = position.now
        // This is `now`, or just before the scheduled time of a period that is still waiting for its jitter.
        let reached = position.reached
        if let stored, !stored.isExternal {
            if matches(stored) {
                // The schedule is unchanged, so keep its start. An added jitter can announce a period from before that,
                // which then belongs to the schedule too.
                let beforeAnnounced = (stored.next ?? .max) - 1
                if let since = stored.since { return min(since, reached, beforeAnnounced) }
            } else if let due = stored.due, now < due {
                // The previous schedule has missed nothing, because its next period is not due yet. The new one starts
                // now, and includes a period that is still waiting for its jitter.
                guard let current = position.current, stored.announces(periodUpTo: current.start) else {
                    return reached
                }
                // If the previous schedule was waiting for a period's jitter, the current period replaces that one, so
                // include it too.
                return min(max(current.start, stored.since ?? current.start), reached)
            }
        }
        // A scheduled attempt at a time that is not in this schedule also shows a change. Version 0.3.0 publishes no
        // timetable, so assume that its periods were as long as the current one.
        guard let record, record.request == nil, !schedule.contains(record.scheduled),
            let length = position.current?.length
        else { return nil }
        let hasMissedNothing = .milliseconds(now - record.scheduled) < length
        return hasMissedNothing ? reached : nil
    }

    /// Returns whether to write `timetable` to the control znode, where it shows other processes this instance's
    /// schedule and next period. Instances that disagree overwrite each other only once in each period.
    ///
    /// Publish it only when the current period has been attempted or skipped. An instance that starts later relies on
    /// that when it reports missed periods.
    mutating func needsPublishing(_ timetable: JobTimetable, over control: JobControlRecord?, at now: Int64) -> Bool {
        let stored = control?.timetable
        if timetable == stored { published = timetable }
        // A job that runs only on request has no next period in which to publish again, so replace another schedule now.
        if schedule.isOnRequest, let stored, !matches(stored) { return true }
        // Let the timetable of a paused job fall behind. With short periods, an operator on a slow link could otherwise
        // never resume the job between two writes.
        if control?.pause != nil, published != nil, let old = stored?.next, let new = timetable.next,
            abs(new - old) < Self.lagWhilePaused
        {
            return false
        }
        // An instance publishes its timetable when it starts.
        guard let published else { return true }
        // If the stored timetable gives the next period less jitter than this instance does, correct that at the
        // period's scheduled time.
        if let time = timeToAddDelay(of: timetable, to: stored) { return now >= time }
        // The period that this instance published is waiting for its jitter, and an application with another schedule
        // has taken it over. This instance is probably being replaced.
        if published.isWaitingForDelay(at: now), let stored, !stored.isExternal, !matches(stored) { return false }
        let isNewPeriod = published.next != timetable.next
        return isNewPeriod
    }

    /// Returns when to publish `timetable` if `stored` has the same schedule but a shorter delay.
    ///
    /// Without the delay, the job would look late from its scheduled time on. Adding it any sooner would let an instance
    /// that is being replaced leave its delay behind.
    func timeToAddDelay(of timetable: JobTimetable, to stored: JobTimetable?) -> Int64? {
        guard let stored, stored.next == timetable.next, let delay = timetable.delay, matches(stored) else {
            return nil
        }
        return (stored.delay ?? 0) < delay ? stored.next : nil
    }

    mutating func correctClock(by correction: Int64) { startTime += correction }

    mutating func recordPublished(_ timetable: JobTimetable) { published = timetable }

    /// Returns what has to be reported about the schedules of other instances.
    mutating func compare(_ stored: JobTimetable?, record: JobRecord?, at position: JobTimeline.Position) -> [JobNotice]
    {
        defer { seen = (stored, record?.holder) }
        let dropped = seen == nil ? droppedPeriod(of: stored, record: record, at: position) : nil
        return [otherSchedule(in: stored, record: record), dropped].compactMap { $0 }
    }

    /// Returns a notice if the previous instances were waiting for the delay of a period that this one will not run.
    private func droppedPeriod(of stored: JobTimetable?, record: JobRecord?, at position: JobTimeline.Position)
        -> JobNotice?
    {
        guard let stored, stored.isWaitingForDelay(at: position.now), let waiting = stored.next else { return nil }
        if let record, record.scheduled >= waiting { return nil }
        if waiting == position.current?.start || waiting == position.next { return nil }
        return .dropped(period: waiting)
    }

    /// Returns a notice if another instance has published or used another schedule since the previous comparison.
    private func otherSchedule(in stored: JobTimetable?, record: JobRecord?) -> JobNotice? {
        if let stored, stored != seen?.timetable, !stored.isExternal, !matches(stored) {
            return seen == nil ? .scheduleChanged(from: stored.schedule) : .schedulesDiffer(other: stored.schedule)
        }
        guard let seen, let record, record.holder != seen.holder, record.isFromOlderVersion,
            !schedule.contains(record.scheduled)
        else { return nil }
        return .schedulesDiffer(other: "a schedule that includes \(record.scheduled.timestamp)")
    }

    /// All sequences of dates have the same description, so compare the next time too.
    private func matches(_ stored: JobTimetable) -> Bool {
        stored.schedule == schedule.summary && stored.next.map(schedule.contains) ?? true
    }
}
