#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// Finds the instants at which a local clock matches date components.
///
/// Foundation's search gives wrong results around some changes of the clocks. This type therefore searches in UTC, where
/// the clocks never change, and converts each result to the time zone. A *local time* is the value that a local clock
/// shows, in milliseconds since it showed the start of 1970.
struct CalendarRule: Sendable {
    /// More than any offset from UTC, and less than half of the time between two changes of the clocks.
    private static let margin: Int64 = 36 * 3_600_000

    private var components: DateComponents
    private var calendar: Calendar
    private let timeZone: TimeZone

    init(_ components: DateComponents, in calendar: Calendar) {
        (self.components, self.calendar) = (components, calendar)
        timeZone = components.timeZone ?? calendar.timeZone
        (self.components.calendar, self.components.timeZone, self.calendar.timeZone) = (nil, nil, .gmt)
    }

    /// Whether the rule matches in every hour, so that it follows elapsed time when the clocks change.
    private var repeatsHourly: Bool {
        components.hour == nil && components.day == nil && components.month == nil
            && (components.minute ?? components.second ?? components.nanosecond) != nil
    }

    func next(after time: Int64) -> Int64? {
        let offsets = [time - Self.margin, time + Self.margin].map(offset)
        guard repeatsHourly else {
            // Foundation's results depend on where its search starts, if that is on a matching day.
            let start = components.hour == nil ? time + offsets.reduce(.max, min) : time - 2 * 86_400_000
            return matches(after: start).lazy.map(firstInstant).first { $0 > time }
        }
        var (local, earliest) = (time + offsets.reduce(.max, min), Int64.max)
        // When the clocks go back, a later local time can occur at an earlier instant.
        while let match = matches(after: local).first(where: { $0 > local }) {
            earliest = instants(showing: match).filter { $0 > time }.reduce(earliest, min)
            if match - offsets.reduce(.min, max) >= earliest || match - time > 2 * Self.margin && earliest < .max {
                break
            }
            local = match
        }
        return earliest < .max ? earliest : nil
    }

    private func matches(after local: Int64) -> some Sequence<Int64> {
        calendar.dates(byMatching: components, startingAt: Date(milliseconds: local), matchingPolicy: .strict)
            .lazy.map(\.milliseconds)
    }

    private func offset(at instant: Int64) -> Int64 {
        Int64(timeZone.secondsFromGMT(for: Date(milliseconds: instant))) * 1000
    }

    /// Returns no instant for a skipped local time, and two different ones for a repeated one.
    private func instants(showing local: Int64) -> [Int64] {
        [local - Self.margin, local + Self.margin].map { local - offset(at: $0) }
            .filter { $0 + offset(at: $0) == local }
    }

    /// Returns the first instant at which the clock shows `local`, or at which it skips that time.
    private func firstInstant(showing local: Int64) -> Int64 {
        if let instant = instants(showing: local).min() { return instant }
        var (before, after) = ((local - Self.margin) / 1000, (local + Self.margin) / 1000)
        while after - before > 1 {
            let middle = (before + after) / 2
            if middle * 1000 + offset(at: middle * 1000) < local { before = middle } else { after = middle }
        }
        return after * 1000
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
        if let hour = components.hour, components.second ?? 0 == 0, fields.dropLast(3).allSatisfy({ $0.value == nil }) {
            let time = [hour, components.minute ?? 0].map { $0 < 10 ? "0\($0)" : "\($0)" }
            return "daily at \(time.joined(separator: ":")) \(zone)"
        }
        let values = fields.compactMap { name, value in value.map { "\(name) \($0)" } }
        let system = calendar.identifier == .gregorian ? "" : " (\(calendar.identifier) calendar)"
        return "\(values.isEmpty ? "no components" : values.joined(separator: ", ")) \(zone)\(system)"
    }
}
