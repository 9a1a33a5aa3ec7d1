package import ZooKeeper

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// The period for which another scheduler, such as cron, has started a run. Times are milliseconds since 1970.
package struct ExternalPeriod: Hashable, Sendable {
    /// Why the run must not start.
    package enum Skip: Hashable, Sendable {
        case complete
        case paused(JobStatus.Pause)
        /// An operator has stopped a run of this period. The text says who and why, if that is still known.
        case stopped(String?)
        /// The period is not complete, but the period with this start has already been attempted.
        case overtaken(by: Int64, warning: String?)
    }

    package let times: Range<Int64>
    /// The description of the schedule.
    package let schedule: String
    /// The user who has named this period, which makes the run a requested one.
    package var requester: String?

    package init(_ times: Range<Int64>, schedule: String) { (self.times, self.schedule) = (times, schedule) }

    /// Creates the period of the given length that contains `time`, counted from the Unix epoch.
    ///
    /// - Parameter interval: At least one millisecond.
    package init(every interval: Duration, containing time: Int64) {
        let schedule = JobSchedule.every(interval)
        let end = schedule.next(after: time) ?? time + 1
        self.init(end - interval.milliseconds..<end, schedule: schedule.summary)
    }

    /// The job may have been run with another schedule, so any attempt whose time is in this period belongs to it.
    func skip(in state: JobState) -> Skip? {
        let successes = state.attempts.filter { $0.outcome == .succeeded }.map(\.scheduled)
        let record = state.record.value
        if successes.contains(where: times.contains) || record?.lastSuccess.map(times.contains) == true {
            return .complete
        }
        guard requester == nil else { return nil }
        if let record, record.isPeriodStopped, times.contains(record.scheduled) {
            return .stopped(record.stop?.summary)
        }
        if let pause = state.control.value?.pause { return .paused(JobStatus.Pause(pause)) }
        guard let record, record.scheduled >= times.upperBound else { return nil }
        let period = JobPeriod(start: times.lowerBound, end: times.upperBound)
        return .overtaken(by: record.scheduled, warning: record.warning(ifAheadOf: period))
    }
}

extension JobLedger {
    package enum ExternalStart: Sendable {
        case began(Attempt)
        case skipped(ExternalPeriod.Skip)
    }

    /// Returns why no run should start for `period`, or `nil` if the caller should acquire the lock.
    package func skip(for period: ExternalPeriod) async throws(ZooKeeperError) -> ExternalPeriod.Skip? {
        period.skip(in: try await store.readState())
    }

    /// Returns the start of another period that is being repeated with `--period`, if there is one.
    package func repeatedPeriod(otherThan period: ExternalPeriod) async throws(ZooKeeperError) -> Int64? {
        let repeats = try await store.readState().attempts.filter {
            $0.outcome == .running && $0.request?.number == 0 && !period.times.contains($0.scheduled)
        }
        guard !repeats.isEmpty else { return nil }
        let contenders = try await store.client.children(store.path)
        return repeats.first { contenders.contains($0.holder) }?.scheduled
    }

    /// Records the start of an attempt for `period`, unless it must be skipped.
    ///
    /// - Throws: ``LockError`` or ``ClockError``.
    package func begin(_ period: ExternalPeriod, holding lease: Lease) async throws -> ExternalStart {
        while true {
            let state = try await read(holding: lease)
            if let skip = period.skip(in: state) { return .skipped(skip) }
            let (now, end) = (Date().milliseconds, period.times.upperBound)
            let recorded = state.record.value?.scheduled ?? .min
            let start = period.times.contains(recorded) ? recorded : period.times.lowerBound
            let request = period.requester.map {
                let owner = Owner.current(label: $0.isEmpty ? nil : $0.prefix(scalars: 256))
                return JobRequest(number: 0, owner: owner, scheduled: start, isDetached: true)
            }
            // Keep the timetable of an application that is still running the job, and that of a later period.
            let isTaken = state.control.value?.timetable.map {
                !$0.isExternal && $0.next ?? 0 > now || request != nil && $0.next ?? 0 > end
            }
            let timetable = isTaken == true ? nil : JobTimetable(schedule: period.schedule, next: end, isExternal: true)
            let attempt = try await begin(
                JobPeriod(start: start, end: end), request: request, timetable: timetable, in: state, at: now,
                checksClock: true, holding: lease)
            if let attempt { return .began(attempt) }
        }
    }
}
