import ZooKeeper

/// Decides which children of a parent one step of an ``ExpirySweep`` inspects. It is a pure value, with no clock or I/O.
///
/// The hash of a name gives it a fixed time in each *period*. The sweep's *position* is the time up to which all names
/// have been inspected, and follows the servers' clock. Each child is therefore inspected once in a period, however many
/// clients share the work, and however short their lives are. All times are in milliseconds.
struct SweepPlan: Sendable {
    /// The children that are inspected together, and the position that the sweep has reached afterwards.
    struct Batch: Equatable, Sendable {
        var names: ArraySlice<String>
        var position: Int64
    }

    /// The most steps in a period. Each lists all children.
    static let maximumSteps: Int = 16
    /// A step with fewer children would not be worth its lock and its listing.
    static let minimumChildrenInStep: Int = 256
    /// The application's requests wait behind a batch, so batches grow only when the sweep is behind.
    static let batchSizes: ClosedRange<Int> = 64...512

    /// Returns how far the position must be behind the clock for a step to be due.
    static func stepLength(period: Int64, childCount: Int) -> Int64 {
        period / Int64(min(max(childCount / minimumChildrenInStep, 1), maximumSteps))
    }

    private let names: [String]
    /// The time at which each name is due, in ascending order.
    private let times: [Int64]
    private let now: Int64
    private let batchSize: Int
    private var index: Int? = 0

    init(names: [String], period: Int64, position: Int64, now: Int64) {
        // A position in the future means that the clock was set back.
        let lag = position <= now ? min(now - position, period) : period
        let start = now - lag
        var due: [(time: Int64, name: String)] = []
        for name in names {
            let phase = Int64(Self.hash(name) % UInt64(period))
            // The latest time at which the name was due.
            let time = now - ((now - phase) % period + period) % period
            if time > start { due.append((time, name)) }
        }
        due.sort { $0.time < $1.time }
        self.names = due.map(\.name)
        times = due.map(\.time)
        self.now = now
        let share = Double(lag) / Double(period)
        batchSize = max(Self.batchSizes.lowerBound, Int(share * Double(Self.batchSizes.upperBound)))
    }

    /// Returns the next batch. The last one can be empty.
    mutating func next() -> Batch? {
        guard let start = index else { return nil }
        let end = min(start + batchSize, names.count)
        let isLast = end == names.count
        index = isLast ? nil : end
        return Batch(names: names[start..<end], position: isLast ? now : times[end] - 1)
    }

    /// The multiplication spreads numbered names, whose FNV hashes are close together.
    private static func hash(_ name: String) -> UInt64 { (StripeHash.hash(name.utf8) &* 0x9E37_79B9_7F4A_7C15) >> 8 }
}
