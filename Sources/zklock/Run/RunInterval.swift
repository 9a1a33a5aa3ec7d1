import ArgumentParser
import Glibc
import ToolArguments
import ZooKeeperLocks

/// The value of `--once-per`.
enum RunInterval: Hashable, Sendable {
    case fixed(Duration)
    case calendar(CalendarUnit)

    init(argument text: String) throws {
        do {
            self = try CalendarUnit(rawValue: text).map(Self.calendar) ?? .fixed(Duration(argument: text))
        } catch {
            guard text.first?.isLetter == true else { throw error }
            throw ValidationError("use day, week, month, or a duration such as 1h")
        }
    }

    /// Returns the period that contains `time`, in seconds since 1970. Call this before any other thread is created.
    ///
    /// - Parameter zone: The name of a time zone, or `nil` for this machine's.
    func period(containing time: Int, in zone: String?) -> ExternalPeriod {
        switch self {
        case .fixed(let length): return ExternalPeriod(every: length, containing: Int64(time) * 1000)
        case .calendar(let unit):
            let seconds = SystemTimeZone.use(zone) { unit.interval(containing: time) }
            return ExternalPeriod(
                Int64(seconds.lowerBound) * 1000..<Int64(seconds.upperBound) * 1000,
                schedule: "every \(unit.rawValue) in \(zone ?? "local time")")
        }
    }
}

/// A period of the local calendar. Weeks start on Monday.
enum CalendarUnit: String, Sendable {
    case day, week, month

    /// Returns the period that contains `time` in the process's time zone, in seconds since 1970.
    func interval(containing time: Int) -> Range<Int> {
        // Search instead of calling `mktime`, because a change of the clocks can skip or repeat midnight.
        func start(ofPeriod number: Int) -> Int {
            var (before, after) = (time - 33 * 86_400, time + 33 * 86_400)
            while after - before > 1 {
                let middle = before + (after - before) / 2
                if self.number(at: middle) < number { before = middle } else { after = middle }
            }
            return after
        }
        let current = number(at: time)
        return min(time, start(ofPeriod: current))..<max(time + 1, start(ofPeriod: current + 1))
    }

    private func number(at time: Int) -> Int {
        var (time, local) = (time, tm())
        localtime_r(&time, &local)
        let day = (time + local.tm_gmtoff) / 86_400
        return switch self {
        case .day: day
        // 1 January 1970 was a Thursday.
        case .week: (day + 3) / 7
        case .month: Int(local.tm_year) * 12 + Int(local.tm_mon)
        }
    }
}

/// The C library's time zones, which are the ones that cron uses. Foundation's would add ICU to the executable.
enum SystemTimeZone {
    /// Returns `name` if it is a time zone. The C library would silently use UTC for any other name.
    static func validated(_ name: String) throws -> String {
        let directory = Environment["TZDIR"] ?? "/usr/share/zoneinfo"
        let isName = !name.hasPrefix("/") && !name.contains("..")
        let isZone = isName && SavedText.bytes(ofFile: "\(directory)/\(name)")?.starts(with: "TZif".utf8) == true
        guard isZone || name == "UTC" else {
            throw ValidationError(
                "there is no such time zone in \(directory): use a name such as Europe/Berlin, or install tzdata")
        }
        return name
    }

    /// Runs `body` with the process's time zone set to `name`, unless that is `nil`.
    static func use<R>(_ name: String?, _ body: () -> R) -> R {
        let previous = getenv("TZ").flatMap { strdup($0) }
        if let name { setenv("TZ", name, 1) }
        tzset()
        defer {
            // The command inherits the environment.
            if let previous { setenv("TZ", previous, 1) } else { unsetenv("TZ") }
            free(previous)
            tzset()
        }
        return body()
    }
}
