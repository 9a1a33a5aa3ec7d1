package import ZooKeeper
import _ZooKeeperMutex

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// Reads and writes the job's state for a ``Firing``.
extension JobLedger {
    /// Returns the outcome that is known without the lock. Its verdict is `run` if the caller should acquire the lock.
    package func outcome(of firing: Firing) async throws(ZooKeeperError) -> Firing.Outcome {
        firing.outcome(in: try await store.readState(), lock: .unopposed)
    }

    /// Returns the outcome of a start by an external scheduler, such as cron, that could not acquire the job's lock.
    ///
    /// It waits until the job's state shows why the lock is busy. Cancellation ends the wait.
    ///
    /// - Parameter limit: How long the holder has to record an attempt, and the servers have to respond.
    package func outcome(ofConflict firing: Firing, within limit: Duration) async -> Firing.Outcome {
        let isDone = Promise<Void>()
        // This is the outcome if the job's state cannot be read in time.
        let latest = Locked(firing.outcome(in: nil, lock: .busy(isRunning: false)))
        let reader = Task {
            defer { isDone.resolve(()) }
            // A holder records its attempt only after the grant, so read again until the state explains the conflict.
            while latest.withLock({ $0.verdict == .lockIsBusy }), !Task.isCancelled {
                // A requested attempt is only in the history, and one of version 0.3.0 only in the record.
                let watches = [
                    try await store.client.existsAndWatch(store.node(of: JobHistory.self)).watch,
                    try await store.client.existsAndWatch(store.node(of: JobRecord.self)).watch,
                ]
                let (state, runs) = try await store.readRuns()
                let outcome = firing.outcome(in: state, lock: .busy(isRunning: runs.first?.outcome == .running))
                latest.withLock { $0 = outcome }
                if outcome.verdict == .lockIsBusy { await Watch.waitForAny(of: watches) }
            }
        }
        await isDone.value(until: .now + limit, isCancellable: true)
        reader.cancel()
        return latest.withLock { $0 }
    }

    /// Decides on a start by an external scheduler, such as cron, and records an attempt if the verdict is `run`.
    ///
    /// - Throws: ``LockError`` or ``ClockError``.
    package func begin(_ firing: Firing, holding lease: Lease) async throws -> (
        outcome: Firing.Outcome, attempt: Attempt?
    ) {
        let period = firing.period
        while true {
            let state = try await read(holding: lease)
            let outcome = firing.outcome(in: state, lock: .unopposed)
            guard outcome.verdict == .run else { return (outcome, nil) }
            let now = Date().milliseconds
            let end = period.times.upperBound
            // An attempt under another schedule can have any time in this period. Keep it, so that the record never
            // moves back.
            let recorded = state.record.value?.scheduled ?? .min
            let start = period.times.contains(recorded) ? recorded : period.times.lowerBound
            // If a user has named the period, the run counts as requested, although no request was ever pending.
            let request = firing.requester.map { user in
                let owner = Owner.current(label: user.isEmpty ? nil : user.prefix(scalars: 256))
                return JobRequest(number: JobRequest.runnersOwnNumber, owner: owner, scheduled: start, isDetached: true)
            }
            // The timetable shows other processes the schedule and its next period. Keep it if an application is still
            // running the job, or if this run repeats an earlier period than the one that the timetable follows.
            let keepsStoredTimetable = state.control.value?.timetable.map { stored in
                let hasRunningApplication = !stored.isExternal && (stored.due ?? 0) > now
                let repeatsEarlierPeriod = request != nil && (stored.next ?? 0) > end
                return hasRunningApplication || repeatsEarlierPeriod
            }
            let timetable =
                keepsStoredTimetable == true
                ? nil : JobTimetable(schedule: period.schedule, next: end, isExternal: true)
            let attempt = try await begin(
                JobPeriod(start: start, end: end), of: firing.command, request: request, timetable: timetable,
                in: state, at: now,
                checksClock: true, holding: lease)
            // Without an attempt, one of the job's znodes has changed or the lock was lost. The next read shows which.
            if let attempt { return (outcome, attempt) }
        }
    }
}
