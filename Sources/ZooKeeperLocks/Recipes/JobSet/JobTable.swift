import Synchronization
import ZooKeeper
import _ZooKeeperMutex

/// The current jobs of a ``JobSet``, which its copies and running instances share.
final class JobTable: Sendable {
    /// One key with one schedule. A real change of the schedule replaces the object.
    final class Entry: Sendable {
        let key: String
        let schedule: ReloadableSchedule
        let job: ScheduledJob
        /// When the schedule was set, on the job's clock.
        let since: Int64
        fileprivate let replacementTime: Atomic<Int64> = Atomic(.max)

        /// When the schedule was changed or its key was removed. No later period of it may run.
        var end: Int64 { replacementTime.load(ordering: .relaxed) }
        /// Whether one of its periods began before its end.
        var hasHadPeriod: Bool { job.schedule.next(after: since).map { $0 <= end } ?? false }

        init(key: String, schedule: ReloadableSchedule, job: ScheduledJob, since: Int64) {
            self.key = key
            self.schedule = schedule
            self.job = job
            self.since = since
        }
    }

    /// The entries by their jobs' paths, which distinguish even keys that Swift regards as equal.
    typealias Entries = [NodePath: Entry]

    private struct State {
        var entries: Entries?
        var replacement: Promise<Void> = Promise()
    }

    private let state: Locked<State> = Locked(State())

    /// `nil` until the application has set its schedules.
    var entries: Entries? { state.withLock(\.entries) }

    /// The entries, and a promise that is resolved when they are replaced.
    var current: (entries: Entries?, replacement: Promise<Void>) { state.withLock { ($0.entries, $0.replacement) } }

    /// - Parameter reloaded: The new values of the schedules whose entries stay.
    func replace(with entries: Entries, reloaded: [(ReloadableSchedule, JobSchedule)], at now: Int64) {
        let previous = state.withLock { state in
            for (schedule, value) in reloaded { schedule.replace(with: value) }
            for (path, entry) in state.entries ?? [:] where entries[path] !== entry {
                entry.replacementTime.store(now, ordering: .relaxed)
            }
            // A concurrent call may have ended an entry that this one keeps.
            for entry in entries.values { entry.replacementTime.store(.max, ordering: .relaxed) }
            return exchange(&state, with: State(entries: entries))
        }
        previous.replacement.resolve(())
    }
}
