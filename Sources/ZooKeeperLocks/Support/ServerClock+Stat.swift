import ZooKeeper

extension ServerClock {
    /// Records the timestamp of a write whose response has just arrived.
    func record(_ stat: Stat, sentAt begin: ContinuousClock.Instant) {
        let latency = ContinuousClock.now - begin
        // If the write was slow, for example because it waited for a connection, the local time at which it ran is unknown.
        guard latency < .milliseconds(Self.tolerance) else { return }
        record(WriteTimestamp(zxid: stat.mzxid, time: stat.mtime), sentAt: begin, latency: latency)
    }
}

extension [Transaction.Result] {
    var firstStat: Stat? { lazy.compactMap { if case .set(let stat) = $0 { stat } else { nil } }.first }
}
