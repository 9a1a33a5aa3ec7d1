import Glibc
import Locking

/// The numbers that the C client gives to requests, in one sequence for the whole process.
///
/// They have 32 bits, begin with the time at the first request, and wrap around after some 2,500 million. The last
/// eight before zero have other meanings (pings, watches, credentials), and an answer to a request with one of those is
/// lost (3.8.0). So these numbers are used up by requests that the C client refuses. After -1, the C client begins with
/// the time again.
struct RequestNumbers {
    /// The next number, or a smaller one: requests that are not counted have numbers, too.
    private(set) var next: Int32

    /// An upper limit for the number of requests that are not counted here, such as those that close a session.
    static let margin: Int32 = 100_000

    init(next: Int32) { self.next = next }

    /// Counts one request.
    ///
    /// - Parameter now: The time in seconds.
    /// - Returns: how many numbers to use up ahead of it.
    mutating func count(at now: @autoclosure () -> Int32) -> Int32 {
        guard next >= -Self.margin, next < 0 else {
            next &+= 1
            return 0
        }
        let skipped = Self.margin - next
        next = now() &+ Self.margin &+ 1
        return skipped
    }

    private static var now: Int32 { Int32(truncatingIfNeeded: time(nil)) }
    private static let shared = Locked(RequestNumbers(next: now))

    static func count() -> Int32 { shared.withLock { $0.count(at: now) } }
}
