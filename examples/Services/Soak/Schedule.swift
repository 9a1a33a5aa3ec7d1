import ArgumentParser

/// Whether faults overlap. Overlapping faults test safety, but rarely meet the conditions for keeping a lock.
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
