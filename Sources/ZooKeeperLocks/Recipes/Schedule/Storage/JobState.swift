/// The contents of all of a job's znodes, and how an attempt changes them.
struct JobState: Sendable {
    var control: Stored<JobControlRecord>
    var history: Stored<JobHistory>
    var record: Stored<JobRecord>

    /// The recent attempts, oldest first.
    var attempts: [JobRecord] { history.value?.attempts(with: record.value) ?? record.value.map { [$0] } ?? [] }

    mutating func publish(_ timetable: JobTimetable) {
        var value = control.value ?? JobControlRecord()
        value.timetable = timetable
        control.value = value
    }

    /// Adds an attempt that is starting, and returns it.
    ///
    /// A requested attempt goes only into the history. The job's record therefore never moves back, and a failed
    /// request neither reopens a completed period nor causes retries.
    mutating func begin(
        _ scheduled: Int64, request: JobRequest?, owner: Owner, job: JobIdentity? = nil, holder: String, at now: Int64
    )
        -> JobRecord
    {
        let attempts = attempts
        let previous = record.value
        let samePeriod = previous?.scheduled == scheduled ? previous : nil
        let usedNumbers = attempts.filter { $0.scheduled == scheduled }.map(\.attempt) + [samePeriod?.attempt ?? 0]
        var attempt = JobRecord(
            scheduled: scheduled, attempt: usedNumbers.reduce(0, max) + 1, owner: owner, holder: holder, started: now)
        attempt.lastSuccess = previous?.lastSuccess
        // Requested attempts do not count towards the limit.
        attempt.counted = (samePeriod?.countedAttempts ?? 0) + (request == nil ? 1 : 0)
        attempt.request = request
        attempt.job = job
        attempt.acceptsStop = true
        if let request {
            // A request that the runner made itself was never pending.
            if request == control.value?.request { control.value?.take(request) }
        } else {
            record.value = attempt
        }
        history.value = JobHistory(attempts + [attempt], record: record.value)
        return attempt
    }

    /// Replaces the latest attempt with its stopped or finished form.
    ///
    /// A requested attempt enters the job's record only if it ends a period that is still open. The record therefore
    /// never moves back, and a failed request causes no retries.
    mutating func update(_ attempt: JobRecord) {
        let earlier = attempts.dropLast()
        let endsPeriod = attempt.outcome == .succeeded || attempt.stop != nil
        let isOpen = record.value?.isOpen(attempt.scheduled) ?? true
        if attempt.request == nil || (endsPeriod && isOpen) {
            record.value = attempt
        } else {
            // A requested run of an earlier period can still be the job's latest success.
            record.value?.lastSuccess = attempt.lastSuccess
        }
        history.value = JobHistory(earlier + [attempt], record: record.value)
    }
}
