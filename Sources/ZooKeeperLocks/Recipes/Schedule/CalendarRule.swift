#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// Finds the instants at which a local clock matches date components.
///
/// Foundation's search gives wrong results around some changes of the clocks. This type therefore searches in UTC, where
/// the clocks never change, and converts each result to the time zone.
struct CalendarRule: Sendable {
    private var components: DateComponents
    private var calendar: Calendar
    private let timeZone: TimeZone

    init(_ components: DateComponents, in calendar: Calendar) {
        self.components = components
        self.calendar = calendar
        timeZone = components.timeZone ?? calendar.timeZone
        self.components.calendar = nil
        self.components.timeZone = nil
        self.calendar.timeZone = .gmt
    }

    /// Whether the rule matches in every hour, so that it follows elapsed time when the clocks change.
    private var repeatsHourly: Bool {
        components.hour == nil && components.day == nil && components.month == nil
            && (components.minute ?? components.second ?? components.nanosecond) != nil
    }

    func next(after time: Int64) -> Int64? {
        let clock = LocalClock(timeZone)
        guard repeatsHourly else {
            // Foundation's results depend on where its search starts, if that is on a matching day.
            let start = components.hour == nil ? clock.searchStart(for: time) : time - 2 * Milliseconds.day
            return matches(after: start).lazy.map(clock.firstInstant).first { $0 > time }
        }
        return clock.nextOccurrence(after: time) { local in matches(after: local).first { $0 > local } }
    }

    private func matches(after local: Int64) -> some Sequence<Int64> {
        calendar.dates(byMatching: components, startingAt: Date(milliseconds: local), matchingPolicy: .strict)
            .lazy.map(\.milliseconds)
    }

    /// A description such as "daily at 02:00 in Europe/Berlin" or "weekday 2, hour 6 in GMT".
    var summary: String {
        let fields: [(name: String, value: Int?)] = [
            ("era", components.era), ("year", components.year), ("yearForWeekOfYear", components.yearForWeekOfYear),
            ("quarter", components.quarter), ("month", components.month), ("weekOfYear", components.weekOfYear),
            ("weekOfMonth", components.weekOfMonth), ("dayOfYear", components.dayOfYear), ("day", components.day),
            ("weekday", components.weekday), ("weekdayOrdinal", components.weekdayOrdinal), ("hour", components.hour),
            ("minute", components.minute), ("second", components.second),
        ]
        let zone = "in \(timeZone.identifier)"
        let isDaily = fields.dropLast(3).allSatisfy { $0.value == nil }
        if isDaily, let hour = components.hour, (components.second ?? 0) == 0 {
            let time = [hour, components.minute ?? 0].map { $0 < 10 ? "0\($0)" : "\($0)" }
            return "daily at \(time.joined(separator: ":")) \(zone)"
        }
        let values = fields.compactMap { name, value in value.map { "\(name) \($0)" } }
        let system = calendar.identifier == .gregorian ? "" : " (\(calendar.identifier) calendar)"
        return "\(values.isEmpty ? "no components" : values.joined(separator: ", ")) \(zone)\(system)"
    }
}
