/// A `ContinuousClock` instant, stored as an offset from this type's first use in the process.
///
/// The layout of `ContinuousClock.Instant` is known only at run time, so every copy and comparison goes through a
/// witness table. This type represents the same instant with a layout that is known at compile time. Each response
/// requires about a dozen comparisons, which with `ContinuousClock.Instant` accounted for a quarter of this library's
/// CPU time for an acquire and release.
package struct Uptime: InstantProtocol {
    private static let start = ContinuousClock.now

    private var elapsed: Duration

    private init(elapsed: Duration) {
        self.elapsed = elapsed
    }

    package init(_ instant: ContinuousClock.Instant) {
        elapsed = Self.start.duration(to: instant)
    }

    /// The instant of this type's first use, as an initial value for types that do not read the clock.
    static var origin: Uptime { Uptime(elapsed: .zero) }

    #if canImport(Glibc) && compiler(>=6.3) && !PORTABLE
    private static let startSinceBoot = Int64((start - ContinuousClock().systemEpoch).attoseconds / 1_000_000_000)

    /// Reads the clock behind `ContinuousClock` directly, which takes half as many instructions.
    package static var now: Uptime {
        let start = startSinceBoot
        return Uptime(elapsed: .nanoseconds(BootClock.nanoseconds - start))
    }

    /// Comparing the durations would be a call into the standard library.
    package static func < (lhs: Uptime, rhs: Uptime) -> Bool { lhs.elapsed.attoseconds < rhs.elapsed.attoseconds }
    #else
    package static var now: Uptime { Uptime(.now) }

    package static func < (lhs: Uptime, rhs: Uptime) -> Bool { lhs.elapsed < rhs.elapsed }
    #endif

    package var instant: ContinuousClock.Instant { Self.start.advanced(by: elapsed) }

    package func advanced(by duration: Duration) -> Uptime { Uptime(elapsed: elapsed + duration) }
    package func duration(to other: Uptime) -> Duration { other.elapsed - elapsed }

    package static func + (lhs: Uptime, rhs: Duration) -> Uptime { lhs.advanced(by: rhs) }
    package static func - (lhs: Uptime, rhs: Duration) -> Uptime { Uptime(elapsed: lhs.elapsed - rhs) }
    package static func - (lhs: Uptime, rhs: Uptime) -> Duration { lhs.elapsed - rhs.elapsed }
}
