import FoundationEssentials
import ZooKeeperLocks

/// Finds the periods of `zklock run --once-per` that have no attempt because another run held the lock when they began.
///
/// A firing cannot record that itself, because only the holder of the lock may write the history.
enum HiddenPeriods {
    /// Returns a message for each run that has hidden a period. Close the client first; see ``RunSchedule``.
    static func messages(_ status: JobStatus, now: Date = Date()) -> [String] {
        guard status.isExternal, let schedule = status.schedule.flatMap(RunSchedule.init(summary:)) else { return [] }
        let attempted = status.runs.map(\.scheduledTime.milliseconds)
        return status.runs.compactMap { run in
            let (scheduled, start) = (run.scheduledTime.milliseconds, run.startTime.milliseconds)
            let end =
                run.outcome == .running ? now.milliseconds : start + Int64((run.duration ?? .zero) / .milliseconds(1))
            // Ignore a run that had other periods.
            guard schedule.period(containing: scheduled).times.lowerBound == scheduled else { return nil }
            let periods = sequence(first: schedule.period(containing: start).times) {
                schedule.period(containing: $0.upperBound).times
            }
            let hidden = periods.dropFirst().prefix(attempted.count + 2).prefix { $0.lowerBound < end }
                .filter { !attempted.contains(where: $0.contains) }
            guard let first = hidden.first?.lowerBound.timestamp else { return nil }
            return "the period of \(first) \(hidden.count > 1 ? "and later ones have" : "has") no attempt, because "
                + "\(JobText.name(run)) held the lock; to make up for it, run the command line with --period \(first)"
        }
    }
}
