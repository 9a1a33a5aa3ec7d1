/// Decides when to abandon a connection attempt to an unresponsive server.
///
/// An attempt may otherwise last two thirds of the session timeout. By then the session may have expired, or `connect`
/// may have timed out. A healthy server responds within milliseconds, so one second is enough. The number of abandoned
/// attempts is limited to half the number of addresses, but is at least one. If more servers are slow, the ensemble is
/// busy and it is better to keep waiting.
struct ConnectTimeoutPolicy {
    enum Decision: Equatable {
        /// Wait this much longer for the server.
        case wait(Duration)
        case abandon
        /// Wait for the full two thirds of the session timeout.
        case keepWaiting
    }

    static let limit = Duration.seconds(1)

    /// When the current connection attempt started.
    var attemptStart: Uptime
    /// The number of attempts abandoned since the last successful connection.
    private(set) var abandonedCount = 0

    init(attemptStart: Uptime = .now) { self.attemptStart = attemptStart }

    /// Decides whether to keep waiting for an attempt that has not connected yet.
    ///
    /// - Parameter addresses: The number of addresses that the transport can try.
    mutating func evaluate(at now: Uptime, addresses: Int) -> Decision {
        guard abandonedCount < max(1, addresses / 2) else { return .keepWaiting }
        let elapsed = now - attemptStart
        if elapsed < Self.limit { return .wait(Self.limit - elapsed) }
        attemptStart = now
        // A check this late means that the process was paused, not that the server is slow. Restart the wait.
        if elapsed > Self.limit * 1.5 { return .wait(Self.limit) }
        abandonedCount += 1
        return .abandon
    }
}
