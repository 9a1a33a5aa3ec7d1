/// A job's schedule, shifted by its jitter. It alone decides which period is current.
///
/// A period is identified by its scheduled time, but is current from its due time until the next period's. Without
/// jitter, the two times are equal.
struct JobTimeline: Sendable {
    /// How far a job has come at one instant.
    struct Position: Sendable {
        var now: Int64
        /// Exactly the periods that are scheduled up to this time have become current. It is `now`, except that it stays
        /// just before the scheduled time of a period that is waiting for its delay.
        var reached: Int64
        var current: JobPeriod?
        /// The scheduled time of the period that becomes current next.
        var next: Int64?
    }

    let schedule: JobSchedule
    var jitter: JobJitter = JobJitter()

    func delay(of scheduled: Int64) -> Int64 { jitter.delay(ofPeriodAt: scheduled, in: schedule) }

    func dueTime(of scheduled: Int64) -> Int64 { scheduled + delay(of: scheduled) }

    /// - Parameter started: The latest period that has been started. A request or an instance with less jitter can start
    ///   a period before it is due, which makes it current too.
    func position(at now: Int64, started: Int64? = nil) -> Position {
        let reached = reachedTime(at: now, started: started)
        let current = schedule.period(containing: reached).map { period in
            JobPeriod(start: period.start, end: period.end.map(dueTime), delay: delay(of: period.start))
        }
        return Position(now: now, reached: reached, current: current, next: schedule.next(after: reached))
    }

    /// Returns ``Position/reached``.
    private func reachedTime(at now: Int64, started: Int64?) -> Int64 {
        // A delay is shorter than its period, so only the latest period can be waiting.
        guard jitter.limit > 0, let latest = schedule.period(containing: now)?.start else { return now }
        if let started, started >= latest { return now }
        return now < dueTime(of: latest) ? latest - 1 : now
    }
}
