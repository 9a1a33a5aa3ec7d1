@testable import ZooKeeper

/// Converts between the production code's instants and the simulation's virtual time, without reading a clock.
extension Uptime {
    init(milliseconds: Int64) { self = .origin + .milliseconds(milliseconds) }

    /// The virtual time of this instant. It is rounded up, so that a timer never fires early.
    var milliseconds: Int64 {
        let (seconds, attoseconds) = (self - .origin).components
        let (whole, rest) = attoseconds.quotientAndRemainder(dividingBy: 1_000_000_000_000_000)
        return seconds * 1000 + whole + (rest > 0 ? 1 : 0)
    }
}
