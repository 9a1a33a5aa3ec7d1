/// Decides how long a waiter in a crowded queue stays after its timeout.
///
/// If calls with equal timeouts arrive faster than the lock can be granted, the waiters at the front are always about to
/// time out. Each needs two round trips to learn that its predecessor has left. Once their deadlines are closer together
/// than that, every waiter leaves just too early, and the lock is never granted. Extending every wait would only shift
/// the deadlines. Instead, a random sample that the lock can keep up with stays for a random time, and the rest leave.
enum Overtime {
    /// This comes out of the time that a call may spend leaving its queue.
    static let maximum = Duration.milliseconds(500)

    /// Returns `nil` if the waiter should leave on time.
    ///
    /// - Parameters:
    ///   - ahead: The contenders that the waiter found ahead of it. Those that wait have arrived within one `timeout`.
    ///   - random: A uniformly distributed number in `0..<1`.
    static func length(timeout: Duration, ahead: Int, policy: QueuePolicy, roundTrip: Duration, random: Double)
        -> Duration?
    {
        let holders =
            if let total = policy.permits, case .permits(let count) = policy.claim { total / max(count, 1) } else { 1 }
        guard ahead - holders >= 4, timeout > .zero else { return nil }
        // Both rates are per round trip. A permit passes through a queue at most once in about six round trips.
        let (arrivals, sustainable) = (roundTrip / timeout * Double(ahead - holders), 1 + Double(holders) / 6)
        let share = min(sustainable / arrivals, 1)
        guard arrivals >= 0.25, random < share else { return nil }
        return min(roundTrip * 16, timeout, maximum) * (random / share)
    }
}
