#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// Converts the local times of a schedule to instants, including around changes of the clocks.
///
/// A *local time* is the value that a local clock shows, in milliseconds since it showed the start of 1970.
package struct LocalClock: Sendable {
    /// More than any offset from UTC, and less than half of the time between two changes of the clocks.
    private static let margin: Int64 = 36 * Milliseconds.hour

    private let secondsFromUTC: @Sendable (_ instant: Int64) -> Int

    package init(secondsFromUTC: @escaping @Sendable (_ instant: Int64) -> Int) { self.secondsFromUTC = secondsFromUTC }

    /// Uses Foundation's rules only if the zone is not installed, as with a fixed offset.
    init(_ timeZone: TimeZone) {
        self =
            InstalledZone.clock(named: timeZone.identifier)
            ?? LocalClock { timeZone.secondsFromGMT(for: Date(milliseconds: $0)) }
    }

    /// Returns a local time before all those that the clock shows or skips after `time`.
    func searchStart(for time: Int64) -> Int64 { time + offsets(around: time).reduce(.max, min) }

    /// Returns the first instant after `time` at which the clock shows a match. A repeated local time counts twice,
    /// and a skipped one does not count.
    func nextOccurrence(after time: Int64, of nextMatch: (_ afterLocal: Int64) -> Int64?) -> Int64? {
        let offsets = offsets(around: time)
        let smallestOffset = offsets.reduce(.max, min)
        let largestOffset = offsets.reduce(.min, max)
        var local = time + smallestOffset
        var earliest = Int64.max
        // When the clocks go back, a later local time can occur at an earlier instant.
        while let match = nextMatch(local) {
            earliest = instants(showing: match).filter { $0 > time }.reduce(earliest, min)
            let laterMatchesOccurLater = match - largestOffset >= earliest
            if laterMatchesOccurLater { break }
            // The offsets were read at `margin` before and after `time`. They do not apply to a distant match, so take
            // the first such match that occurs.
            let isDistant = match - time > 2 * Self.margin
            if isDistant, earliest < .max { break }
            local = match
        }
        return earliest < .max ? earliest : nil
    }

    /// Returns no instant for a skipped local time, and two different ones for a repeated one.
    private func instants(showing local: Int64) -> [Int64] {
        [local - Self.margin, local + Self.margin].map { local - offset(at: $0) }
            .filter { $0 + offset(at: $0) == local }
    }

    /// Returns the first instant at which the clock shows `local`, or at which it skips that time.
    func firstInstant(showing local: Int64) -> Int64 {
        if let instant = instants(showing: local).min() { return instant }
        // The clock skips this time, so bisect for the second at which it jumps past it. The margin exceeds any offset
        // from UTC, so the jump lies between these bounds.
        var before = (local - Self.margin) / 1000
        var after = (local + Self.margin) / 1000
        while after - before > 1 {
            let middle = (before + after) / 2
            if middle * 1000 + offset(at: middle * 1000) < local { before = middle } else { after = middle }
        }
        return after * 1000
    }

    /// Returns by how many milliseconds the clock is ahead of UTC.
    package func offset(at instant: Int64) -> Int64 { Int64(secondsFromUTC(instant)) * 1000 }

    private func offsets(around time: Int64) -> [Int64] { [time - Self.margin, time + Self.margin].map(offset) }
}
