/// Decides when one instance of a job publishes its timetable, and notices other instances that have another schedule.
struct TimetablePolicy: Sendable {
    /// How far the timetable of a paused job may fall behind, in milliseconds.
    private static let lagWhilePaused: Int64 = 10_000

    private let schedule: JobSchedule
    private let jitter: JobJitter
    /// The timetable that this instance last published or found published.
    private var published: JobTimetable?
    /// What the previous call of ``compare(_:record:)`` received.
    private var seen: (timetable: JobTimetable?, holder: String?)?

    init(_ schedule: JobSchedule, jitter: JobJitter) { (self.schedule, self.jitter) = (schedule, jitter) }

    /// Returns this instance's timetable.
    func timetable(at now: Int64, replacing stored: JobTimetable?, record: JobRecord?) -> JobTimetable {
        var timetable = JobTimetable(schedule: schedule.summary, next: schedule.next(after: now))
        // A period remains the next one during its delay, unless an instance without that delay has attempted it.
        if jitter.limit > 0, let start = schedule.period(containing: now)?.start, record?.scheduled ?? .min < start,
            now < start + jitter.delay(ofPeriodAt: start, in: schedule)
        {
            timetable.next = start
        }
        timetable.delay = timetable.next.map { jitter.delay(ofPeriodAt: $0, in: schedule) }.flatMap {
            $0 > 0 ? $0 : nil
        }
        if let stored, !stored.isExternal {
            // The new schedule takes over a period that is still waiting for its jitter.
            var takeover = stored.due ?? .min > now ? stored.next : nil
            if let start = takeover, start <= now {
                takeover = max(start, stored.since ?? start, schedule.period(containing: now)?.start ?? start)
            }
            timetable.since = (matches(stored) ? stored.since : takeover).map { min($0, now) }
        }
        // Version 0.3.0 publishes no timetable, so assume that its periods were as long as the current one.
        if timetable.since == nil, let record, record.request == nil, !schedule.contains(record.scheduled),
            let length = schedule.period(containing: now)?.length, .milliseconds(now - record.scheduled) < length
        {
            timetable.since = now
        }
        return timetable
    }

    /// Returns whether to write `timetable`. Instances that disagree overwrite each other only once in each period.
    ///
    /// Publish it only when the current period has been attempted or skipped. An instance that starts later relies on
    /// that when it reports missed periods.
    mutating func needsPublishing(_ timetable: JobTimetable, over control: JobControlRecord?) -> Bool {
        let stored = control?.timetable
        if timetable == stored { published = timetable }
        // Such a schedule has no next period in which to publish again.
        if schedule.isOnRequest, let stored, !matches(stored) { return true }
        // With short periods, an operator on a slow link could otherwise never resume the job between two writes.
        if control?.pause != nil, published != nil, let old = stored?.next, let new = timetable.next,
            abs(new - old) < Self.lagWhilePaused
        {
            return false
        }
        // Earlier versions and instances without the option omit the delay, which would make the job look late.
        if let stored, stored.next == timetable.next, stored.delay ?? 0 < timetable.delay ?? 0 { return true }
        return published == nil || published?.next != timetable.next
    }

    mutating func recordPublished(_ timetable: JobTimetable) { published = timetable }

    /// Returns a notice if another instance has published or used another schedule since the previous call.
    mutating func compare(_ stored: JobTimetable?, record: JobRecord?) -> JobNotice? {
        defer { seen = (stored, record?.holder) }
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
