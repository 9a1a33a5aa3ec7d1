import FoundationEssentials
import ZooKeeperLocks

/// Finds the periods of `zklock run --once-per` that have no attempt, and in which the run of another period held the lock.
///
/// A firing cannot record that itself, because only the holder of the lock may write the history.
enum HiddenPeriods {
    /// Returns a message for each run that has hidden a period. Close the client first; see ``RunSchedule``.
    static func messages(_ status: JobStatus, now: Date = Date()) -> [String] {
        guard status.isExternal, let schedule = status.schedule.flatMap(RunSchedule.init(summary:)) else { return [] }
        let attempted = status.runs.map(\.scheduledTime.milliseconds)
        // An attempt may have left a full history.
        let known = status.runs.count < 10 ? .min : status.runs.last?.startTime.milliseconds ?? .min
        return status.runs.compactMap { run in
            let scheduled = run.scheduledTime.milliseconds
            let start = run.startTime.milliseconds
            let end =
                run.outcome == .running ? now.milliseconds : start + Int64((run.duration ?? .zero) / .milliseconds(1))
            // Ignore a run that had other periods.
            guard schedule.period(containing: scheduled).times.lowerBound == scheduled else { return nil }
            let periods = sequence(first: schedule.period(containing: start).times) {
                schedule.period(containing: $0.upperBound).times
            }
            // A later firing may still run the current period.
            let hidden = periods.prefix(attempted.count + 3).prefix { $0.lowerBound < end }.first {
                $0.lowerBound >= known && !attempted.contains(where: $0.contains)
                    && ($0.upperBound <= now.milliseconds || run.outcome == .running)
            }
            return hidden.map(\.lowerBound.timestamp).map {
                "the period of \($0) has no attempt, and \(JobText.name(run)) held the lock in it; to make up for it, run "
                    + "the command line with --period \($0)"
            }
        }
    }
}
