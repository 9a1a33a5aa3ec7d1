import ArgumentParser
import FoundationEssentials
import ZooKeeperLocks

/// The value of `--period`, in milliseconds since 1970.
enum PeriodArgument: Hashable, Sendable {
    case time(Int64)
    /// The start of a date in UTC. It stands for that date in the job's time zone.
    case date(Int64)

    init(argument text: String) throws {
        // A shorter number, such as 20270131, is more likely to be a date than a time in the early 1970s.
        if text == "0" || (9...10).contains(text.count), text.allSatisfy(\.isNumber), let seconds = Int64(text) {
            self = .time(seconds * 1000)
            return
        }
        // The parser would turn 30 February into a day in March.
        let midnight = text.prefix(10) + "T00:00:00Z"
        guard let date = try? Date(String(midnight), strategy: .iso8601), date.milliseconds.timestamp == midnight,
            let time = text.count == 10 ? date : try? Date(text, strategy: .iso8601)
        else {
            throw ValidationError(
                "use an existing date and time, such as 2027-01-31T02:00:00Z or 2027-01-31T03:00:00+01:00, a date such "
                    + "as 2027-01-31, or the value of ZKLOCK_PERIOD_START")
        }
        self = text.count == 10 ? .date(time.milliseconds) : .time(time.milliseconds)
    }

    /// Returns the time itself, or the start of the period that a date stands for.
    ///
    /// - Throws: `ValidationError` if a date is ambiguous.
    func time(in schedule: RunSchedule?) throws -> Int64 {
        switch (self, schedule) {
        case (.time(let time), _): return time
        case (.date(let date), let schedule?): return try schedule.start(ofPeriodOn: date)
        case (.date, nil):
            throw ValidationError("--period: this job's schedule needs a date and time; copy one from zklock job show")
        }
    }
}
