#if canImport(Glibc) && (CTransport || !NIOTransport)
import Glibc
import _ZooKeeperMutex

/// Tracks the request numbers (xids) that the C client assigns from a single sequence for the whole process.
///
/// The numbers have 32 bits, start at the time of the first request, and wrap around after about 2.5 billion requests.
/// The last eight before zero are reserved for purposes such as pings, watches and credentials, and the C client
/// (3.8.0) loses the response to an ordinary request that uses one. They are therefore consumed by invalid requests,
/// which the C client rejects without sending. After -1, the C client restarts from the current time.
struct RequestNumbers {
    /// A lower bound for the next number, because requests that are not counted here also consume numbers.
    private(set) var next: Int32

    /// An upper bound for the number of requests that are not counted here, such as those that close a session.
    static let margin: Int32 = 100_000

    init(next: Int32) { self.next = next }

    /// Counts one request.
    ///
    /// - Parameter now: The current time in seconds.
    /// - Returns: How many numbers to consume before sending the request.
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
#endif
