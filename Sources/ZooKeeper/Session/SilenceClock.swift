/// Measures how long the servers have been silent, across connections and sessions. It is a pure value.
///
/// A *silence* starts with the oldest unanswered request or with the loss of the connection. Any response ends it, and so
/// does a handshake. Its length decides when the client fails over, and which category an error has.
struct SilenceClock: Sendable {
    /// The length from which a silence is an outage. It is below the second for which a lock call waits for its cleanup,
    /// so that a call which has timed out detects a silent server by itself.
    static var outageLength: Duration { .milliseconds(500) }
    /// The longest time for which an outage that has ended explains a failure.
    private static var maximumRecovery: Duration { .seconds(2) }

    /// The start of the current silence, or `nil` if the client expects no response.
    private(set) var start: Uptime?
    private var lastOutage: (length: Duration, end: Uptime)?
    private var hasConnected = false

    init(connectingAt now: Uptime) { start = now }

    mutating func expectResponse(at now: Uptime) { if start == nil { start = now } }

    mutating func recordResponse(at now: Uptime, expectsMore: Bool) {
        if let start, now - start >= Self.outageLength, hasConnected { lastOutage = (now - start, now) }
        (start, hasConnected) = (expectsMore ? now : nil, true)
    }

    func length(at now: Uptime) -> Duration { start.map { now - $0 } ?? .zero }

    /// Returns whether the servers are silent now, or the client may still be working off the backlog of an outage.
    func showsRecentOutage(at now: Uptime) -> Bool {
        showsOutage(at: now) || lastOutage.map { now - $0.end < min($0.length, Self.maximumRecovery) } ?? false
    }

    /// Returns whether the servers are silent now, or the latest outage explains why `wait` has timed out.
    ///
    /// That outage must have taken a quarter of the wait or two seconds, and more time than it left afterwards.
    func showsOutage(during wait: (length: Duration, end: Uptime)? = nil, at now: Uptime) -> Bool {
        if length(at: now) >= Self.outageLength { return true }
        guard let lastOutage, let wait else { return false }
        let overlap = min(lastOutage.end, wait.end) - max(lastOutage.end - lastOutage.length, wait.end - wait.length)
        return overlap >= min(wait.length / 4, Self.maximumRecovery)
            && wait.end - lastOutage.end < min(overlap, Self.maximumRecovery)
    }
}
