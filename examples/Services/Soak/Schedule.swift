import ArgumentParser

/// Whether faults overlap. Overlapping faults test safety, but rarely meet the conditions for keeping a lock.
///
/// Overlapping faults last from 0.1 s to 10 s, so the shortest go unnoticed and the longest can expire every session.
/// Single faults come about every 6 s, on the eligible server with the most connections. Each round of them has a
/// stalled proxy, a paused follower, a new address, an isolated follower and one other fault. A stall lasts 3 s, which
/// no lease outlasts. To keep the servers prompt, workers then start only `long-hold` work, except that two of them run
/// `recipes` slowly.
enum Schedule: String, Codable, CaseIterable, ExpressibleByArgument {
    /// Each group of faults runs independently of the others.
    case overlapping
    /// Faults that a holder can survive run one at a time, with enough time between them for leases to recover.
    case single
    /// A minute of overlapping faults alternates with a minute of single ones.
    case alternating

    /// Divides a run into consecutive phases.
    func phases(of length: Duration) -> [(end: Duration, overlaps: Bool)] {
        guard self == .alternating else { return [(length, self == .overlapping)] }
        let count = Int((length / .seconds(60)).rounded(.up))
        return (0..<count).map { (min(length, .seconds(60) * ($0 + 1)), $0.isMultiple(of: 2)) }
    }

    /// Returns the end of the phase of single faults that includes `time`, or `nil` if there is none.
    func endOfSingleFaults(at time: Duration, of length: Duration) -> Duration? {
        phases(of: length).first { time < $0.end }.flatMap { $0.overlaps ? nil : $0.end }
    }
}
