/// Combines the health of several sessions into one set of values. It is a pure value, with no clock or I/O.
struct HealthWindow {
    /// How many samples a short lease stays visible for. A lease recovers or ends within seconds, so a monitoring
    /// system that reads only the current value would usually miss it.
    static let length = 60

    private var leases: [SessionHealth.LeaseMargin] = []
    private var hasExpiredLease = false

    /// Makes the next sample show no time left. No sample sees the end of a lease while the process is paused.
    mutating func recordExpiredLease() { hasExpiredLease = true }

    /// Adds one sample of every session, and returns the worst value of each kind, or `nil` if there is no session.
    /// The queued calls are added up.
    ///
    /// The lease is the shortest of the last ``length`` samples, so that monitoring does not miss a brief drop.
    mutating func add(_ sessions: [SessionHealth]) -> SessionHealth? {
        defer { hasExpiredLease = false }
        guard var shortest = sessions.map(\.lease).min(by: { $0.fraction < $1.fraction }) else {
            leases = []
            return nil
        }
        // A lease has expired since the previous sample, although the sessions may no longer show that.
        if hasExpiredLease { shortest.remaining = .zero }
        leases = leases.suffix(Self.length - 1) + [shortest]
        // Prefer the latest of equal samples, because the negotiated timeout may differ from the requested one.
        let lease = leases.reversed().min { $0.fraction < $1.fraction } ?? shortest
        return sessions.reduce(into: SessionHealth(lease: lease)) { total, session in
            total.watchUsage = max(total.watchUsage, session.watchUsage)
            total.ephemeralUsage = max(total.ephemeralUsage, session.ephemeralUsage)
            total.queuedCalls += session.queuedCalls
        }
    }
}
