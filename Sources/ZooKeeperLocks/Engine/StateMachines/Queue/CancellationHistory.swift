import ZooKeeper

/// Predicts when the callers of a crowded queue will be cancelled. It is a pure value, with no clock or I/O.
///
/// If deadlines cancel calls that arrive faster than the lock can be granted, FIFO order gives every grant to a call that
/// is about to be cancelled. After such a cancellation, the session's calls therefore wait in two attempts. The first has
/// half of the cancelled call's time as its timeout, so admission and ``Overtime`` treat it like any other call that
/// expires, and a grant leaves time for the body. The second starts at the back of the queue, and keeps its position.
struct CancellationHistory: Sendable {
    static let maximumCount: Int = 1024
    /// How long a cancellation affects new calls.
    static let lifetime: Duration = .seconds(30)

    /// How long the latest cancelled calls had taken. Their median ignores a caller that hangs up early.
    private var latest: [Int: (ages: [Duration], expiry: Uptime)] = [:]

    var isEmpty: Bool { latest.isEmpty }

    /// - Parameters:
    ///   - lock: The hash of the queue's path.
    ///   - start: When the cancelled call began to wait.
    mutating func record(_ lock: Int, waitingSince start: Uptime, at now: Uptime) {
        // A busy lock is soon recorded again.
        if latest.count == Self.maximumCount, latest[lock] == nil { latest = [:] }
        let earlier = latest[lock].flatMap { now < $0.expiry ? $0.ages.suffix(4) : nil } ?? []
        latest[lock] = (earlier + [now - start], now + Self.lifetime)
    }

    /// Returns the timeout of a call's first attempt, or `nil` if it needs only one.
    func firstTimeout(for lock: Int, timeout: Duration?, at now: Uptime) -> Duration? {
        guard let (ages, expiry) = latest[lock], now < expiry else { return nil }
        let age = ages.sorted()[ages.count / 2]
        return timeout ?? age >= age * 3 / 4 ? age / 2 : nil
    }

    /// Returns the pause before the second attempt. It keeps most calls from reaching the front just as they are cancelled,
    /// while some return soon enough to keep the lock in use.
    ///
    /// - Parameter random: A uniformly distributed number in `0..<1`.
    static func pause(after first: AdmissionDemand.Timeout, deadline: Uptime?, at now: Uptime, random: Double)
        -> Duration
    {
        let end = min(first.end + first.length, deadline ?? first.end + first.length)
        return min(max(end - now, .zero) * 0.75, .seconds(1)) * random
    }
}
