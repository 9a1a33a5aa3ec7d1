import ZooKeeper

/// Decides when a session sweeps each keyed lock for abandoned key paths. It is a pure value, with no clock or I/O.
///
/// A sweep downloads the names of all keys, and finds something only after a crash. The interval therefore doubles after
/// each fruitless sweep, up to one session timeout for each key, so that cheap sweeps stay frequent.
struct SweepSchedule: Sendable {
    static let maximumInterval = Duration.seconds(600)

    private var parents = SmallDictionary<NodePath, (next: Uptime, interval: Duration)>()

    /// Returns whether to start a *sweep*, which searches the keyed lock at `parent` for abandoned key paths.
    mutating func begin(_ parent: NodePath, at now: Uptime, sessionTimeout: @autoclosure () -> Duration) -> Bool {
        let known = parents[parent]
        if let known, now < known.next { return false }
        // Forget keyed locks that are no longer used. Doing so only at powers of two keeps the average cost constant.
        let isCountPowerOfTwo = parents.count.nonzeroBitCount == 1
        if known == nil, isCountPowerOfTwo {
            for (path, entry) in parents.entries where entry.next + entry.interval <= now { parents[path] = nil }
        }
        let interval = known?.interval ?? sessionTimeout()
        parents[parent] = (now + interval, interval)
        return true
    }

    /// - Parameter jitter: A random number from 0 to 1, which spreads the sweeps of clients that started together.
    mutating func end(
        _ parent: NodePath, keyCount: Int, hasDeleted: Bool, at now: Uptime, sessionTimeout: Duration, jitter: Double
    ) {
        guard let previous = parents[parent]?.interval else { return }
        let interval =
            hasDeleted ? sessionTimeout : min(previous * 2, sessionTimeout * (keyCount + 1), Self.maximumInterval)
        parents[parent] = (now + interval * (1 + jitter / 4), interval)
    }
}
