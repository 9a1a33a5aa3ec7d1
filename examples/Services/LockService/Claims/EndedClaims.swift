/// Remembers why the latest claims have ended, so that their clients can find out.
struct EndedClaims {
    static let retention: Duration = .seconds(300)
    static let maximumCount: Int = 100_000

    private var records: [String: (key: Claim.Key, reason: Claim.EndReason)] = [:]
    /// The oldest claim is first.
    private var expiries: ArraySlice<(id: String, time: ContinuousClock.Instant)> = []

    mutating func add(_ key: Claim.Key, reason: Claim.EndReason, at now: ContinuousClock.Instant) {
        records[key.id] = (key, reason)
        expiries.append((key.id, now + Self.retention))
        forgetOldest(at: now)
    }

    mutating func find(_ id: String, at now: ContinuousClock.Instant) -> (key: Claim.Key, reason: Claim.EndReason)? {
        forgetOldest(at: now)
        return records[id]
    }

    private mutating func forgetOldest(at now: ContinuousClock.Instant) {
        while let oldest = expiries.first, oldest.time <= now || expiries.count > Self.maximumCount {
            records[oldest.id] = nil
            expiries.removeFirst()
        }
    }
}
