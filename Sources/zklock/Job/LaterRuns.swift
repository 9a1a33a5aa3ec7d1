import FoundationEssentials
import ZooKeeperLocks

/// The times that `zklock job show` lists after the next run of a job that has a cron expression.
enum LaterRuns {
    private static let count = 4

    static func rows(_ status: JobStatus, now: Date) -> [[String]] {
        guard status.pause == nil, let summary = status.schedule, let next = status.nextScheduledTime else { return [] }
        return lines(summary, next: next, now: now).enumerated().map { [$0 == 0 ? "Then:" : "", $1] }
    }

    /// - Parameters:
    ///   - summary: The stored description of the schedule.
    ///   - next: The stored start of the next period, which may be in the past.
    ///   - now: The current time.
    private static func lines(_ summary: String, next: Date, now: Date) -> [String] {
        guard let cron = CronSchedule(summary: summary) else { return [] }
        guard cron.zone != SystemTimeZone.unnamed else { return ["unknown, because the job runs without --time-zone"] }

        func lines(on clock: LocalClock) -> [String] {
            let schedule = cron.times(on: clock)
            guard schedule.next(after: next - 1) == next else {
                return ["unknown, because this machine and the job have different rules for \(cron.zone)"]
            }
            return sequence(first: max(next, now)) { schedule.next(after: $0) }
                .dropFirst().prefix(count).map(\.milliseconds.timestamp)
        }
        if let offset = fixedOffset(cron.zone) { return lines(on: LocalClock { _ in offset }) }
        guard let name = try? SystemTimeZone.validated(cron.zone) else {
            return ["unknown, because this machine does not have the job's time zone; install tzdata"]
        }
        return lines(on: SystemTimeZone.clock(of: name))
    }

    /// Returns the seconds from UTC for Foundation's names of fixed offsets, such as GMT+0530, which tzdata lacks.
    private static func fixedOffset(_ zone: String) -> Int? {
        if zone == "GMT" { return 0 }
        guard zone.hasPrefix("GMT"), zone.count == 8, let digits = Int(zone.dropFirst(3)) else { return nil }
        return digits / 100 * 3600 + digits % 100 * 60
    }
}
