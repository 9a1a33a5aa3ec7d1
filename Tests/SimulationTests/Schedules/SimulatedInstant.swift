/// An instant of the simulation, in milliseconds.
struct SimulatedInstant: InstantProtocol, Hashable {
    var milliseconds: Int64

    init(_ milliseconds: Int64) { self.milliseconds = milliseconds }

    func advanced(by duration: Duration) -> SimulatedInstant {
        let (seconds, attoseconds) = duration.components
        // Round down, because a lease that covers only part of a millisecond does not count as valid for it.
        return SimulatedInstant(
            milliseconds + seconds * 1000 + attoseconds / 1_000_000_000_000_000 - (attoseconds < 0 ? 1 : 0))
    }

    func duration(to other: SimulatedInstant) -> Duration { .milliseconds(other.milliseconds - milliseconds) }

    static func < (lhs: SimulatedInstant, rhs: SimulatedInstant) -> Bool { lhs.milliseconds < rhs.milliseconds }
}
