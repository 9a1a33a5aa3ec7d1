/// Measures how long the servers have been silent, across connections and sessions. It is a pure value.
///
/// A *silence* starts with the oldest unanswered request or with the loss of the connection. Any response ends it, and so
/// does a handshake. Its length decides when the client fails over.
///
/// An *outage* is a long silence or a lost connection, together with the time that the client then needs to catch up. It
/// decides which category an error has.
struct SilenceClock: Sendable {
    /// The length from which a silence is an outage. It is below the second for which a lock call waits for its cleanup,
    /// so that a call which has timed out detects a silent server by itself.
    static var outageLength: Duration { .milliseconds(500) }
    /// The longest time for which an outage that has ended explains a failure. Other clients may still be catching up.
    private static var maximumAftermath: Duration { .seconds(2) }

    /// The start of the current silence, or `nil` if the client expects no response.
    private(set) var start: Uptime?
    /// While the client is catching up, `end` is the limit for that.
    private var lastOutage: (start: Uptime, end: Uptime)?
    /// The number of pending requests at the latest response outside an outage.
    private var usualPending = 0
    private var hasConnected = false
    private var isDisconnected = false

    init(connectingAt now: Uptime) { start = now }

    mutating func expectResponse(at now: Uptime) { if start == nil { start = now } }

    mutating func recordDisconnect(at now: Uptime) {
        expectResponse(at: now)
        isDisconnected = true
    }

    /// Ends the current *silence*, the time for which the client has been waiting for any response.
    ///
    /// A long silence or a lost connection is recorded as an *outage*, which also covers the time that the client then
    /// needs to catch up, and explains errors during that time. The wait for the client's first connection is not one.
    ///
    /// - Parameter pending: The number of requests that still await a response.
    mutating func recordResponse(at now: Uptime, pending: Int) {
        if let start, now - start >= Self.outageLength || isDisconnected, hasConnected {
            // The client's load may have risen for good, so limit the time for which the outage explains a backlog.
            let longestCatchUp: Duration = min(max(now - start, Self.outageLength) * 8, .seconds(15))
            let limit = now + longestCatchUp
            // An outage that closely follows another counts as part of it.
            let continued = isLastOutageRecent(at: start) ? lastOutage : nil
            lastOutage = (continued?.start ?? start, max(continued?.end ?? limit, limit))
        } else if !isCatchingUp(at: now) {
            // After the next outage, the client has caught up once no more requests than this are pending.
            usualPending = pending
        }
        start = pending > 0 ? now : nil
        hasConnected = true
        isDisconnected = false
    }

    func isCatchingUp(at now: Uptime) -> Bool { lastOutage.map { now < $0.end } ?? false }

    /// Ends the outage if no more requests are pending than before it. Call this only while the lease can be extended.
    mutating func endOutageIfCaughtUp(at now: Uptime, pending: Int) {
        if isCatchingUp(at: now), pending <= usualPending { lastOutage?.end = now }
    }

    func length(at now: Uptime) -> Duration { start.map { now - $0 } ?? .zero }

    /// Returns whether the servers are silent now, or the client may still be working off the backlog of an outage.
    func showsRecentOutage(at now: Uptime) -> Bool { showsOutage(at: now) || isLastOutageRecent(at: now) }

    private func isLastOutageRecent(at now: Uptime) -> Bool {
        lastOutage.map { now - $0.end < min($0.end - $0.start, Self.maximumAftermath) } ?? false
    }

    /// Returns whether the servers are silent now, or the latest outage explains why `wait` has timed out.
    ///
    /// That outage must have taken a quarter of the wait or two seconds, and more time than it left afterwards.
    func showsOutage(during wait: (length: Duration, end: Uptime)? = nil, at now: Uptime) -> Bool {
        if length(at: now) >= Self.outageLength { return true }
        guard let lastOutage, let wait else { return false }
        let overlap = min(lastOutage.end, wait.end) - max(lastOutage.start, wait.end - wait.length)
        return overlap >= min(wait.length / 4, Self.maximumAftermath)
            && wait.end - lastOutage.end < min(overlap, Self.maximumAftermath)
    }
}
