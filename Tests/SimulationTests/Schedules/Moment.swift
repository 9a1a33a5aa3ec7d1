/// An instant of the simulation, in milliseconds.
struct Moment: InstantProtocol, Hashable {
    var milliseconds: Int64

    init(_ milliseconds: Int64) { self.milliseconds = milliseconds }

    func advanced(by duration: Duration) -> Moment {
        let (seconds, attoseconds) = duration.components
        // Round down, because a lease that covers only part of a millisecond does not count as valid for it.
        return Moment(milliseconds + seconds * 1000 + attoseconds / 1_000_000_000_000_000 - (attoseconds < 0 ? 1 : 0))
    }

    func duration(to other: Moment) -> Duration { .milliseconds(other.milliseconds - milliseconds) }

    static func < (lhs: Moment, rhs: Moment) -> Bool { lhs.milliseconds < rhs.milliseconds }
}
