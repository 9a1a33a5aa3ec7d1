import ZooKeeper

/// The period for which another scheduler, such as cron, has started a run. Times are milliseconds since 1970.
package struct ExternalPeriod: Hashable, Sendable {
    package let times: Range<Int64>
    /// The description of the schedule.
    package let schedule: String

    package init(_ times: Range<Int64>, schedule: String) {
        self.times = times
        self.schedule = schedule
    }

    /// Creates the period of the given length that contains `time`, counted from the Unix epoch.
    ///
    /// - Parameter interval: At least one millisecond.
    package init(every interval: Duration, containing time: Int64) {
        let schedule = JobSchedule.every(interval)
        let end = schedule.next(after: time) ?? time + 1
        self.init(end - interval.milliseconds..<end, schedule: schedule.summary)
    }
}

/// One start of a job by another scheduler. It decides from the job's stored state what that start must do and report.
package struct Firing: Hashable, Sendable {
    /// What the firing knows about the job's lock.
    enum LockState: Hashable, Sendable {
        /// The firing holds the lock, or has not requested it yet.
        case unopposed
        /// The firing could not acquire the lock. `isRunning` says whether the latest attempt's znode still exists.
        case busy(isRunning: Bool)
    }

    package enum Verdict: Hashable, Sendable {
        case run
        case complete
        /// Another process is running this period.
        case running
        case paused(JobStatus.Pause)
        /// An operator has stopped a run of this period. The text says who and why, if that is still known.
        case stopped(String?)
        /// The period is not complete, but the period with this start has already been attempted.
        case overtaken(by: Int64, warning: String?)
        /// The run of another period holds the lock. It is a repeat if a firing has named that period.
        case blocked(by: JobRun, isRepeat: Bool)
        /// The lock was held, but no attempt is in progress. This also holds briefly before a holder records its attempt.
        case lockIsBusy
        /// The machine's time zone gives other periods than the job last had, one of which starts at `start`.
        case otherZone(schedule: String, start: Int64)

        /// Whether the period needs no run from this firing.
        package var isSatisfied: Bool { self == .complete || self == .running }
    }

    /// A reason to suspect that the firing was meant for another period or another job.
    package enum Doubt: Hashable, Sendable {
        /// The attempt that keeps this firing from running had another command, whose program has this name.
        case otherCommand(String, Owner)
        /// The next period starts this soon, so the scheduler's clock may be ahead of this machine's.
        case early(by: Duration)
        /// The scheduler's time zone gives other periods.
        case schedulerZone(String)
        /// The job last ran with a schedule that has other periods, one of which starts at `start`.
        case otherSchedule(String, start: Int64)
    }

    package struct Outcome: Hashable, Sendable {
        package var verdict: Verdict
        package var doubts: [Doubt] = []

        /// Whether there is nothing to report, unless the firing's own run fails.
        package var isSilent: Bool { [.run, .complete, .running].contains(verdict) && doubts.isEmpty }
    }

    /// Well below a minute, so that a scheduler which fires in every minute of a period never seems early.
    private static let maximumLead: Int64 = 15_000

    package let period: ExternalPeriod
    /// From the start of the previous period to the end of the next one.
    package var surroundings: Range<Int64>
    /// When the scheduler fired, or `nil` if a user has named the period.
    package var time: Int64?
    /// The user who has named the period, which makes the run a requested one.
    package var requester: String?
    /// The scheduler's time zone, if `period` would be another one there.
    package var schedulerZone: String?
    /// Whether the periods follow the machine's time zone, because the user has specified none.
    package var hasImplicitZone: Bool = false
    package var command: JobIdentity?
    package var runner: Owner = .current(label: nil)

    package init(_ period: ExternalPeriod) {
        self.period = period
        surroundings = period.times
    }

    /// - Parameter state: `nil` if it could not be read.
    func outcome(in state: JobState?, lock: LockState) -> Outcome {
        let verdict = state.flatMap { self.verdict(in: $0, lock: lock) } ?? (lock == .unopposed ? .run : .lockIsBusy)
        let otherSchedule = state.flatMap(otherSchedule)
        if let conflict = otherSchedule.flatMap(otherZone) { return Outcome(verdict: conflict) }
        let otherCommand = state.flatMap { self.otherCommand(in: $0, causing: verdict) }
        let doubts = [otherCommand, earliness, schedulerZone.map(Doubt.schedulerZone), otherSchedule]
        return Outcome(verdict: verdict, doubts: doubts.compactMap(\.self))
    }

    /// Returns a conflict if only an implicit time zone can explain the other periods. Any other change is deliberate.
    private func otherZone(causing doubt: Doubt) -> Verdict? {
        guard hasImplicitZone, case .otherSchedule(let other, let start) = doubt else { return nil }
        let hasSameTimes = other.split(separator: " in ").first == period.schedule.split(separator: " in ").first
        return hasSameTimes ? .otherZone(schedule: other, start: start) : nil
    }

    /// Returns why this start by an external scheduler must not run the job, or `nil` if the job's state allows it.
    ///
    /// The job may have been run with another schedule, so any attempt whose time is in this period belongs to it.
    private func verdict(in state: JobState, lock: LockState) -> Verdict? {
        let times = period.times
        let record = state.record.value
        let successes = state.attempts.filter { $0.outcome == .succeeded }.map(\.scheduled)
        if successes.contains(where: times.contains) || record?.lastSuccess.map(times.contains) == true {
            return .complete
        }
        if lock == .busy(isRunning: true), let latest = state.attempts.last {
            guard times.contains(latest.scheduled) else {
                // A runner makes its own request when a user has named the period to repeat.
                let isRepeat = latest.request?.number == JobRequest.runnersOwnNumber
                return .blocked(by: JobRun(latest, isHeld: true), isRepeat: isRepeat)
            }
            // An attempt that an operator has stopped still holds the lock, but is only ending.
            if latest.stop == nil { return .running }
        }
        // If a user has named the period, the run starts despite a stop, a pause or an attempt of a later period.
        guard requester == nil else { return nil }
        if let record, record.isPeriodStopped, times.contains(record.scheduled) {
            return .stopped(record.stop?.summary)
        }
        if let pause = state.control.value?.pause { return .paused(JobStatus.Pause(pause)) }
        guard let record, record.scheduled >= times.upperBound else { return nil }
        let own = JobPeriod(start: times.lowerBound, end: times.upperBound)
        return .overtaken(by: record.scheduled, warning: record.warning(ifAheadOf: own))
    }

    /// Returns a doubt if the attempt that causes `verdict` ran another command, which suggests that two different
    /// jobs use the same path.
    private func otherCommand(in state: JobState, causing verdict: Verdict) -> Doubt? {
        let cause: JobRecord? =
            switch verdict {
            case .complete: state.attempts.last { $0.outcome == .succeeded && period.times.contains($0.scheduled) }
            case .running, .blocked, .overtaken: state.attempts.last
            case .run, .paused, .stopped, .lockIsBusy, .otherZone: nil
            }
        guard let command, let cause else { return nil }
        return command.otherCommand(in: cause, for: runner).map { .otherCommand($0.name, cause.owner) }
    }

    private var earliness: Doubt? {
        guard let time, case let lead = period.times.upperBound - time,
            lead <= min(Self.maximumLead, (period.times.upperBound - period.times.lowerBound) / 10)
        else { return nil }
        return .early(by: .milliseconds(lead))
    }

    /// Compares times, because one description can stand for different periods ("local time"), and two for the same.
    private func otherSchedule(in state: JobState) -> Doubt? {
        // An application may run the same job at any time within a period.
        guard let timetable = state.control.value?.timetable, timetable.isExternal else { return nil }
        let starts = [timetable.next, timetable.schedule == period.schedule ? nil : state.record.value?.scheduled]
        let own = [surroundings.lowerBound, period.times.lowerBound, period.times.upperBound]
        return starts.compactMap(\.self).first { surroundings.contains($0) && !own.contains($0) }
            .map { .otherSchedule(timetable.schedule, start: $0) }
    }
}
