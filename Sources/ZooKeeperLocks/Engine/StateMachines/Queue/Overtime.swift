/// Decides how long a waiter in a crowded queue stays after its timeout.
///
/// If calls with equal timeouts arrive faster than the lock can be granted, the waiters at the front are always about to
/// time out. Each needs two round trips to learn that its predecessor has left. Once their deadlines are closer together
/// than that, every waiter leaves just too early, and the lock is never granted. A constant extension would only shift
/// the deadlines. A random one with an exponential distribution thins out the front of the queue,
/// and leaves the first waiter the same expected time however long it has already stayed.
enum Overtime {
    /// This comes out of the time that a call may spend leaving its queue.
    static let maximum = Duration.milliseconds(500)

    /// Returns `nil` if the waiter should leave on time.
    ///
    /// - Parameters:
    ///   - ahead: The contenders that the waiter found ahead of it, most of which arrived within one `timeout`.
    ///   - random: Uniformly distributed bits.
    static func length(timeout: Duration, ahead: Int, roundTrip: Duration, random: UInt64) -> Duration? {
        guard ahead >= 4, timeout > .zero, roundTrip * ahead * 4 >= timeout else { return nil }
        let limit = min(timeout, maximum)
        let halfLives = Double(random.leadingZeroBitCount) + Double(random % 256) / 256
        // Clamping to the limit would make the latest deadlines equal again.
        return limit * (min(roundTrip * 4 / limit, 0.25) * halfLives).truncatingRemainder(dividingBy: 1)
    }
}
