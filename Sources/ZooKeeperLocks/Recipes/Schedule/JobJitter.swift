import ZooKeeper

/// The delay of each period's first attempt. Instances of all versions must agree on it, so the formula cannot change.
struct JobJitter: Sendable {
    private(set) var limit: Int64 = 0
    private var hash: UInt64 = 0

    init() {}

    init(upTo limit: Duration?, path: NodePath) {
        self.limit = limit?.bounded.milliseconds ?? 0
        hash = StripeHash.hash(path.string.utf8)
        // The last bytes of a path hardly affect the high bits of that hash, so mix it as SplitMix64 does.
        hash = (hash ^ hash >> 30) &* 0xbf58_476d_1ce4_e5b9
        hash = (hash ^ hash >> 27) &* 0x94d0_49bb_1331_11eb
    }

    /// Returns the delay in milliseconds of the period that begins at `start`.
    func delay(ofPeriodAt start: Int64, in schedule: JobSchedule) -> Int64 {
        guard limit > 0 else { return 0 }
        let range = min(limit, schedule.next(after: start).map { ($0 - start) / 2 } ?? limit)
        return Int64(hash.multipliedFullWidth(by: UInt64(range)).high)
    }
}
