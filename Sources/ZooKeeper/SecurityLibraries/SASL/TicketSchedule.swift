/// Decides when to request the ticket for one server from the KDC.
struct TicketSchedule {
    private(set) var expiry = Uptime.origin
    private(set) var nextRequest = Uptime.origin
    /// The number of consecutive requests that have failed.
    private(set) var failures = 0

    mutating func recordTicket(expiringAt expiry: Uptime, now: Uptime) {
        self.expiry = expiry
        failures = 0
        nextRequest = now + halfOfLifetime(at: now)
    }

    /// Backs off from five seconds to about ten minutes, but tries more often as the current ticket nears its expiry.
    mutating func recordFailure(now: Uptime) {
        let delay = Duration.seconds(5 << min(failures, 7))
        failures += 1
        nextRequest = now + (now < expiry ? min(delay, halfOfLifetime(at: now)) : delay)
    }

    /// Leaves the next request to the handshake that follows, because only the rejection of a new ticket is final.
    mutating func recordRejection(now: Uptime) {
        expiry = .origin
        nextRequest = now + .seconds(60)
    }

    private func halfOfLifetime(at now: Uptime) -> Duration { max(.seconds(1), (expiry - now) / 2) }
}
