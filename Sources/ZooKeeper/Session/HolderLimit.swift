/// The limit on a holder's ``RequestBacklog/load``, which follows the servers' speed. It is a pure value.
///
/// Responses arrive in order, so each one shows how long the servers took for the load that was in flight when its request
/// was sent. The limit moves to the load that they handle within the target latency.
struct HolderLimit {
    /// The limit at the start of a burst, before any response has shown the servers' speed.
    static let initial: Int = RequestBacklog.byteLimit / 4
    /// It takes half a second at 250 requests a second.
    static let lowest: Int = RequestBacklog.byteLimit / 32
    /// A smaller load says nothing about the servers' speed.
    static let quietLoad: Int = lowest / 2

    private(set) var value: Int = Self.initial
    /// The latency of the latest request that even the lowest limit would have allowed. No limit can reduce it.
    private var baseLatency: Duration = .zero

    /// Forgets that the servers were fast, because the next burst may have slower requests, or meet busier servers.
    mutating func recordQuiet() { value = min(value, Self.initial) }

    /// - Parameters:
    ///   - size: The request's ``Request/bufferedSize``.
    ///   - load: The load when the request was sent, including that request.
    ///   - latency: The time from then until its response.
    mutating func recordResponse(size: Int, load: Int, latency: Duration, sessionTimeout: Duration) {
        // The latency of a large request mostly shows the link's bandwidth.
        if load - size < Self.lowest, size <= 2 * Self.lowest { baseLatency = latency }
        if load >= Self.quietLoad { adapt(to: load, latency: latency, target: target(sessionTimeout)) }
    }

    /// A lease tolerates about 1/10 of the session timeout. A target below the base latency would only reduce the rate.
    private func target(_ sessionTimeout: Duration) -> Duration {
        // A pause of the servers can inflate the base latency for the rest of a burst.
        let unavoidable = min(baseLatency, sessionTimeout / 12)
        return max(sessionTimeout / 16, unavoidable + sessionTimeout / 32)
    }

    private mutating func adapt(to load: Int, latency: Duration, target: Duration) {
        // Buffers and idle servers make a small load look faster than a large one would be, so it may only quadruple.
        let factor = target / max(latency, target / 4)
        let estimate = Int(Double(load) * factor)
        if latency > target {
            value = max(Self.lowest, min(value, estimate))
        } else {
            value = min(RequestBacklog.byteLimit, max(value, estimate))
        }
    }
}
