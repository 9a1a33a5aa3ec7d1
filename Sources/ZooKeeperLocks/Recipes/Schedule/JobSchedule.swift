import ZooKeeper

#if canImport(FoundationEssentials)
public import FoundationEssentials
#else
public import Foundation
#endif

/// The times at which a ``ScheduledJob`` runs. Each time starts a *period*, which lasts until the next one.
///
/// Local times follow the installed `tzdata`, and a running job notices an update. A zone without a file, such as a
/// fixed offset, has Foundation's rules. To create a named `TimeZone`, an application must `import Foundation`, without
/// which `TimeZone.current` is silently GMT.
///
/// Machines with different versions of `tzdata` can calculate different periods for the same job.
public struct JobSchedule: Sendable {
    /// What determines the times of a schedule.
    indirect enum Definition: Equatable, Sendable {
        case summary
        case components(DateComponents, Calendar)
        /// A closure, which cannot be compared.
        case closure
    }

    let nextTime: @Sendable (_ after: Int64) -> Int64?
    /// A human-readable description, which is the same on all instances that have the same schedule.
    let summary: String
    /// Why the schedule's arguments are invalid, or `nil` if they are valid.
    var problem: String?
    var isOnRequest = false
    var definition: Definition = .summary

    /// Has no scheduled times, so that the job runs only when ``JobControl`` or `zklock job run` requests it.
    ///
    /// A run's scheduled time is the time at which it starts, or any earlier time that the request specifies.
    public static var onRequest: JobSchedule {
        JobSchedule(nextTime: { _ in nil }, summary: "on request", isOnRequest: true)
    }

    /// Starts a period at every multiple of `interval` since the Unix epoch. An hourly job therefore runs on the hour in
    /// UTC, whenever its instances were started.
    ///
    /// - Parameter interval: A whole number of milliseconds, from 1 ms to 100 years.
    public static func every(_ interval: Duration) -> JobSchedule {
        let aboutOneCentury = Duration.seconds(3_200_000_000)
        guard (.milliseconds(1)...aboutOneCentury).contains(interval),
            .milliseconds(interval.milliseconds) == interval
        else { return .invalid("the interval must be whole milliseconds from 1 ms to 100 years, but is \(interval)") }
        let length = interval.milliseconds
        let units: [(name: String, size: Int64)] = [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1000)]
        let unit = units.first { length.isMultiple(of: $0.size) } ?? ("ms", 1)
        return JobSchedule(
            nextTime: { time in
                // The second remainder keeps this from being negative before 1970.
                let elapsedInPeriod = (time % length + length) % length
                return time - elapsedInPeriod + length
            },
            summary: "every \(length / unit.size)\(unit.name)")
    }

    /// Starts a period every day at a local time.
    ///
    /// The job also runs once on a day when the clocks change. If the time is skipped, the job runs when the clocks have
    /// gone forward. If the time is repeated, the job runs at its first occurrence.
    public static func daily(hour: Int, minute: Int = 0, in timeZone: TimeZone) -> JobSchedule {
        guard (0..<24).contains(hour), (0..<60).contains(minute) else {
            return .invalid("the time must be from 0:00 to 23:59, but has hour \(hour) and minute \(minute)")
        }
        var calendar = Calendar(identifier: .gregorian)
        calendar.timeZone = timeZone
        var schedule = matching(DateComponents(hour: hour, minute: minute, second: 0), in: calendar)
        schedule.definition = .summary
        return schedule
    }

    /// Starts a period at each time that matches a cron expression, such as `30 6 * * mon-fri` or `@daily`.
    ///
    /// See <doc:ScheduledJobs#Cron-expressions> for the syntax and for changes of the clocks. If the expression is invalid
    /// or can never match, the schedule has no dates, and creating a job with it throws an error that names the field.
    /// A prefix such as `CRON_TZ=Asia/Tokyo` or `TZ=UTC` replaces `timeZone`.
    ///
    /// The expression can be the schedule of a crontab line or of a Kubernetes CronJob.
    public static func cron(_ expression: String, in timeZone: TimeZone) -> JobSchedule {
        do {
            let expression = try CronExpression(expression)
            guard let name = expression.zone else {
                return CronSchedule(expression, in: timeZone.identifier).times(on: LocalClock(timeZone))
            }
            let known = TimeZone(identifier: name)
            guard let clock = InstalledZone.clock(named: name) ?? known.map(LocalClock.init) else {
                return .invalid(
                    "there is no time zone '\(name.sanitized)'; use a name such as Europe/Berlin, and install tzdata")
            }
            return CronSchedule(expression, in: known?.identifier ?? name).times(on: clock)
        } catch {
            let advice = error.neverMatches ? "; for a job that runs only on request, use JobSchedule.onRequest" : ""
            return .invalid(error.message.sanitized + advice)
        }
    }

    /// Starts a period at each date that matches `components`, such as `DateComponents(hour: 6, weekday: 2)` for Mondays
    /// at 06:00. Changes of the clocks are treated as in ``daily(hour:minute:in:)``.
    ///
    /// As in cron, a date that does not exist is skipped, so day 31 matches only in the months that have 31 days.
    /// Components that omit a unit between two others, such as a month and an hour without a day, are ambiguous, and
    /// creating a job with them throws an error.
    ///
    /// - Parameters:
    ///   - components: The components to match. If they have a time zone, it replaces that of `calendar`.
    ///   - calendar: The calendar and time zone, which must be the same on all instances.
    public static func matching(_ components: DateComponents, in calendar: Calendar) -> JobSchedule {
        let rule = CalendarRule(components, in: calendar)
        if let unit = rule.ambiguousUnit {
            return .invalid(
                "the components (\(rule.summary)) could mean either every \(unit) or only the first; add the \(unit), or "
                    + "use a cron expression")
        }
        if rule.hasUnsupportedQuarter {
            return .invalid("quarters are not supported in this calendar; specify a month")
        }
        let clock = LocalClock(rule.timeZone)
        return JobSchedule(
            nextTime: { [times = rule.times, fraction = rule.fraction] time in
                times?.next(after: time - fraction, on: clock).map { $0 + fraction }
            }, summary: rule.summary, definition: .components(components, calendar))
    }

    /// Starts a period at each date of a sequence. Use this for rules that ``cron(_:in:)`` cannot express, such as
    /// the last day of each month.
    ///
    /// - Parameter makeDates: Returns the dates in ascending order. It may omit those up to the date that it receives,
    ///   but the dates themselves must not depend on that date, because all instances must agree on them.
    public static func dates<Dates: Sequence<Date> & SendableMetatype>(
        _ makeDates: @escaping @Sendable (_ after: Date) -> Dates
    ) -> JobSchedule {
        JobSchedule(
            nextTime: { time in makeDates(Date(milliseconds: time)).first { $0.milliseconds > time }?.milliseconds },
            summary: "a sequence of dates", definition: .closure)
    }

    /// Returns the first scheduled time after `date`, or `nil` if there is none.
    public func next(after date: Date) -> Date? { next(after: date.milliseconds).map(Date.init(milliseconds:)) }

    func next(after time: Int64) -> Int64? { nextTime(time) }

    /// Returns whether a period starts at `time`.
    func contains(_ time: Int64) -> Bool { next(after: time - 1) == time }

    /// Returns why a run cannot be requested for `time`, or `nil` if a period has started then.
    func problem(requesting time: Int64, at now: Int64) -> String? {
        guard time > now || !(isOnRequest || contains(time)) else { return nil }
        let advice = period(containing: min(time, now)).map { "; the latest one before that is \($0.start.timestamp)" }
        return "no period of this job has started at \(time.timestamp)\(advice ?? "")"
    }

    /// Returns the period that contains `time`, or `nil` if none has started in the last 100 years.
    func period(containing time: Int64) -> JobPeriod? {
        // Date sequences only run forwards, so look back twice as far until a scheduled time is found. The distance
        // grows from 256 ms to 139 years.
        for exponent in 8...42 {
            let distance: Int64 = 1 << exponent
            guard var start = next(after: time - distance), start <= time else { continue }
            // The period starts between `start` and this bound.
            var latestStart = time
            while true {
                guard let end = next(after: start) else { return JobPeriod(start: start, end: nil) }
                guard end <= time else { return JobPeriod(start: start, end: end) }
                start = end
                // Bisect, because a schedule such as "every minute in January" has too many times to visit each one.
                let middle = start + (latestStart - start) / 2
                if let later = next(after: middle), later <= time { start = later } else { latestStart = middle }
            }
        }
        return nil
    }

    private static func invalid(_ problem: String) -> JobSchedule {
        JobSchedule(nextTime: { _ in nil }, summary: "invalid", problem: problem)
    }
}

/// One period of a schedule, in milliseconds since 1970.
struct JobPeriod: Hashable, Sendable {
    /// The scheduled time, which identifies the period.
    var start: Int64
    /// When the next period is due, or `nil` for the last period of a schedule that ends.
    var end: Int64?
    var delay: Int64 = 0

    var due: Int64 { start + delay }
    var length: Duration? { end.map { .milliseconds($0 - due) } }
}
