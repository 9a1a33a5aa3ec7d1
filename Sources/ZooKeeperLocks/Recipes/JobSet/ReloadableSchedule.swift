import _ZooKeeperMutex

/// The schedule of one key, which an application sets again whenever any schedule of its set may have changed.
///
/// A new runner would forget which periods are pending and what has been reported, so only a real change may cause one. A
/// sequence of dates cannot be compared as a whole. It is therefore replaced in place if its current and next periods stay the same.
final class ReloadableSchedule: Sendable {
    private let latest: Locked<JobSchedule>

    init(_ schedule: JobSchedule) { latest = Locked(schedule) }

    /// The schedule for the key's job, which follows ``replace(with:)``.
    var schedule: JobSchedule {
        let first = latest.withLock { $0 }
        return JobSchedule(
            nextTime: { [self] time in latest.withLock { $0 }.next(after: time) }, summary: first.summary,
            problem: first.problem, isOnRequest: first.isOnRequest)
    }

    /// Returns whether a runner can continue with `other` as if nothing had changed.
    func continues(as other: JobSchedule, at now: Int64) -> Bool {
        let own = latest.withLock { $0 }
        guard own.summary == other.summary else { return false }
        if own.definition == other.definition, own.definition != .closure { return true }
        let next = own.next(after: now)
        // The jitter of the next period depends on its end.
        return next == other.next(after: now) && next.flatMap(own.next(after:)) == next.flatMap(other.next(after:))
            && own.period(containing: now) == other.period(containing: now)
    }

    func replace(with schedule: JobSchedule) { latest.withLock { $0 = schedule } }
}
