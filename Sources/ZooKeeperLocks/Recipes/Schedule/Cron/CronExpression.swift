import ZooKeeper

#if canImport(Glibc)
import Glibc
#elseif canImport(Musl)
import Musl
#else
import Darwin
#endif

/// A valid cron expression, which matches at least one local time. See `LocalClock` for local times.
package struct CronExpression: Hashable, Sendable {
    /// The expression is stored in a znode. This is enough to list every value of every field.
    private static let maximumLength = 1000
    private static let monthLengths = [31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31]
    private static let zoneAdvice = "to set a time zone, begin with CRON_TZ=, as in 'CRON_TZ=Europe/Berlin 0 6 * * *'"
    private static let macros = [
        "@hourly": "0 * * * *", "@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@weekly": "0 0 * * 0",
        "@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *",
    ]

    /// The expression as version 0.5.0 can parse it: in lowercase, with short names, with one space between its fields,
    /// and without a time zone.
    let text: String
    /// The name of the time zone in a `CRON_TZ=` or `TZ=` prefix or after the fields, which the caller must validate.
    package let zone: String?
    private let minutes, hours, days, months, weekdays: [Int]
    /// Whether a day has to match both the day of the month and the weekday, instead of either.
    private let needsBothDayFields: Bool
    /// Whether the minute or the hour starts with a wildcard, in which case cron also runs the line in a repeated hour.
    private let isFrequent: Bool

    package init(_ expression: String) throws(CronError) {
        guard expression.utf8.count <= Self.maximumLength else {
            throw CronError(message: "the cron expression exceeds the limit of \(Self.maximumLength) bytes")
        }
        var words = expression.unquoted.split(whereSeparator: \.isWhitespace)
        zone = Self.removeZone(from: &words)
        let text = words.joined(separator: " ")
        guard !text.contains(":") else {
            throw CronError(
                message:
                    "a cron expression cannot have a time of day, as systemd's OnCalendar does; for 02:30, write '30 2 * * *'"
            )
        }
        guard !text.hasPrefix("@") || Self.macros[text.lowercased()] != nil else {
            let known = Self.macros.keys.sorted().joined(separator: ", ")
            var message = "the cron expression '\(text)' is not supported; use five fields or \(known)"
            if text.contains(" ") { message += "; \(Self.zoneAdvice)" }
            throw CronError(message: message)
        }
        let fields = (Self.macros[text.lowercased()] ?? text).split(separator: " ")
        guard fields.count == 5 else {
            let advice =
                fields.count > 5
                ? "omit seconds, the year and the command; \(Self.zoneAdvice)"
                : "write * for a field that allows every value, and in a shell, put the expression in quotes"
            throw CronError(
                message: "the cron expression must have 5 fields (minute, hour, day-of-month, month, day-of-week), "
                    + "but has \(fields.count); \(advice)")
        }
        // Version 0.5.0 parses the stored text, and knows only the first three letters of each name.
        let names = text.contains(where: \.isLetter) ? CronField.month.names + CronField.weekday.names : []
        self.text = names.reduce(text.lowercased()) { $0.replacing($1, with: $1.prefix(3)) }
        let dayField = fields[2]
        let monthField = fields[3]
        let weekdayField = fields[4]
        minutes = try CronField.minute.values(fields[0])
        hours = try CronField.hour.values(fields[1])
        isFrequent = fields.prefix(2).contains { CronField.isWildcard($0.prefix(1)) }
        days = try CronField.day.values(dayField)
        months = try CronField.month.values(monthField)
        weekdays = try CronField.weekday.values(weekdayField)
        // As in cron, a day has to match only one of the two day fields, unless one of them starts with a wildcard.
        needsBothDayFields = [dayField, weekdayField].contains { CronField.isWildcard($0.prefix(1)) }
        // Reject an expression such as 30 February, whose months are all too short for even its first day.
        if needsBothDayFields, months.allSatisfy({ Self.monthLengths[$0 - 1] < days[0] }) {
            var error = CronField.day.error(dayField, "no such day occurs in month '\(monthField)'")
            error.neverMatches = true
            throw error
        }
    }

    /// Removes and returns the time zone: that of a `CRON_TZ=` or `TZ=` prefix, or an installed one after the fields.
    private static func removeZone(from words: inout [Substring]) -> String? {
        if let prefix = ["CRON_TZ=", "TZ="].first(where: { words.first?.hasPrefix($0) == true }) {
            let name = String(words.removeFirst().dropFirst(prefix.count).filter { !"\"'".contains($0) })
            return InstalledZone.name(matching: name) ?? name
        }
        let fieldCount = words.first?.hasPrefix("@") == true ? 1 : 5
        guard words.count == fieldCount + 1, let name = InstalledZone.name(matching: String(words[fieldCount])) else {
            return nil
        }
        words.removeLast()
        return name
    }

    /// Returns the first instant after `time` at which `clock` matches the expression.
    func next(after time: Int64, on clock: LocalClock) -> Int64? {
        LocalTimes(hours: hours, minutes: minutes, clockChange: clockChange, matchesDay: matches).next(
            after: time, on: clock)
    }

    private var clockChange: LocalTimes.ClockChange {
        if hours.count == 24 { return .followsElapsedTime }
        return isFrequent ? .repeating : .oncePerDay
    }

    /// - Parameter day: The number of days since 1 January 1970.
    @Sendable private func matches(day: Int) -> Bool {
        // In a `right/` time zone, `gmtime_r` subtracts leap seconds, which would move midnight to the previous day.
        var noon = time_t(day * 86_400 + 43_200)
        var date = tm()
        gmtime_r(&noon, &date)
        guard months.contains(Int(date.tm_mon) + 1) else { return false }
        let matchesDay = days.contains(Int(date.tm_mday))
        let matchesWeekday = weekdays.contains(Int(date.tm_wday))
        if needsBothDayFields { return matchesDay && matchesWeekday }
        return matchesDay || matchesWeekday
    }
}
