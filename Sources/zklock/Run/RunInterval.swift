import ZooKeeper
import ArgumentParser
import Glibc
import ZooKeeperLocks
import _ZooKeeperToolArguments

/// The value of `--once-per`.
enum RunInterval: Hashable, Sendable {
    case fixed(Duration)
    case calendar(CalendarUnit)
    case cron(CronExpression)

    /// The names that systemd and cron have for common schedules.
    private static let aliases: [String: String] = [
        "hourly": "@hourly", "daily": "day", "weekly": "week", "monthly": "month", "yearly": "@yearly",
        "annually": "@yearly",
    ]

    init(argument: String) throws {
        let text = Self.aliases[argument.unquoted.lowercased()] ?? argument.unquoted
        if let unit = CalendarUnit(rawValue: text.lowercased()) {
            self = .calendar(unit)
            return
        }
        do throws(InvalidDuration) {
            self = .fixed(try Duration(argument: text))
        } catch  where text.contains(where: "@*=:".contains) || text.split(whereSeparator: \.isWhitespace).count > 4 {
            self = .cron(try Self.cronExpression(text))
        } catch {
            // The error explains durations, which does not help if the text is a word.
            let detail = text.allSatisfy(\.isLetter) ? "" : "\(error); or "
            throw ValidationError(
                detail + "use day, week, month, a duration such as 1h, or a cron expression in quotes")
        }
    }

    private static func cronExpression(_ text: String) throws -> CronExpression {
        do {
            let expression = try CronExpression(text)
            _ = try expression.zone.map(SystemTimeZone.validated)
            return expression
        } catch let error as CronError {
            let advice = error.neverMatches ? "; for a command that runs only on request, omit --once-per" : ""
            throw ValidationError(error.message + advice)
        }
    }
}

/// A period of the local calendar. Weeks start on Monday.
enum CalendarUnit: String, Sendable {
    case day, week, month

    /// Returns the period that contains `time` on `clock`, in seconds since 1970.
    func interval(containing time: Int, on clock: LocalClock) -> Range<Int> {
        // Search instead of calling `mktime`, because a change of the clocks can skip or repeat midnight.
        func start(ofPeriod number: Int) -> Int {
            let longerThanAnyPeriod = 33 * 86_400
            var before = time - longerThanAnyPeriod
            var after = time + longerThanAnyPeriod
            while after - before > 1 {
                let middle = before + (after - before) / 2
                if self.number(at: middle, on: clock) < number { before = middle } else { after = middle }
            }
            return after
        }
        let current = number(at: time, on: clock)
        // If the clocks go back across midnight, a period starts twice, so make sure that the result contains `time`.
        return min(time, start(ofPeriod: current))..<max(time + 1, start(ofPeriod: current + 1))
    }

    /// Returns the consecutive number of the local day, week or month that contains `time`, in seconds since 1970.
    private func number(at time: Int, on clock: LocalClock) -> Int {
        let day = (time + Int(clock.offset(at: Int64(time) * 1000) / 1000)) / 86_400
        // Use noon, because in a `right/` zone `gmtime_r` subtracts leap seconds, moving midnight to the previous day.
        var noon = day * 86_400 + 43_200
        var local = tm()
        gmtime_r(&noon, &local)
        return switch self {
        case .day: day
        // 1 January 1970 was a Thursday.
        case .week: (day + 3) / 7
        case .month: Int(local.tm_year) * 12 + Int(local.tm_mon)
        }
    }
}
