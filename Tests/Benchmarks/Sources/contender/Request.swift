import ZooKeeperLocks

/// One request line from the coordinator; see the README. Fields that the workload does not need are omitted.
struct Request: Codable, Sendable {
    enum Workload: String, Codable {
        case cycle, revisit, keys, arrivals, demand, fleet, recovery, backlog, contend, chain, idle, hold, wait
        case queue, sets, once, batches, jobs, znodes
        case idleJobs = "idle-jobs"
        case holdMany = "hold-many"
    }

    var workload: Workload
    var path: String
    var sessions: Int?
    var locks: Int?
    var cycles: Int?
    var pauseMs: Int?
    var contenders: Int?
    var grants: Int?
    var depth: Int?
    var roundTrips: Int?
    var settleMs: Int?
    var waiters: Int?
    var seconds: Double?
    var release: Release?
    /// If set, the tasks of this process take turns, with at most this many consecutive turns while other processes
    /// wait.
    var maxConsecutive: Int?
    var lingerMs: Int?
    var tasks: Int?
    /// The number of keys that all tasks share.
    var hotKeys: Int?
    /// One acquisition in this many goes to a hot key.
    var hotInterval: Int?
    /// If `true`, each task locks the same key of its own in every cycle.
    var reusesKeys: Bool?
    /// If `true`, each key is locked with a plain lock at `path/key` instead of a keyed lock.
    var unkeyed: Bool?
    var schedule: Arrivals.Schedule?
    var recipe: Recipe?
    var recipes: [String: Recipe]?
    var calls: [ScheduledCall]?
    /// The Unix time from which the times of the calls count.
    var start: Double?
    /// If `true`, each client also leads an election of its own.
    var leads: Bool?
    /// The servers' tick time, if the clients are to be configured with it.
    var tickMs: Int?
    /// The calls per second of all tasks together.
    var rate: Double?
    /// The keys that successive calls use instead of new ones.
    var keys: [String]?
    /// If `true`, the response has no times, whose encoding would otherwise count as part of the work.
    var omitsTimes: Bool?
    /// The number of items, jobs or znodes.
    var count: Int?
    var batchSize: Int?
    /// If `true`, each worker starts at its own part of the rows, instead of shuffling the first ones.
    var hasOwnRows: Bool?
    /// If `true`, the results of `RunOnce` are stored before the timed calls.
    var isCached: Bool?
    var operation: ZnodeOperation?

    enum ZnodeOperation: String, Codable {
        case reads, writes, watches, listings
    }

    enum Release: String, Codable {
        case background
    }

    var options: DistributedLock.Options {
        var options = DistributedLock.Options()
        if release == .background { options.release = .background }
        if let maxConsecutive {
            options.fairness = .perProcess(
                maxConsecutive: maxConsecutive, linger: .milliseconds(lingerMs ?? 0))
        }
        return options
    }
}

/// The response line for a request.
struct Response: Codable, Sendable {
    var error: String?
    var grants: Int?
    /// The number of grants made while another contender held the lock. Must be zero.
    var overlaps: Int?
    /// The number of grants that violated the queue order.
    var outOfOrder: Int?
    var elapsedNs: Int64?
    var longestWaitNs: Int64?
    /// The smallest and largest number of grants that any one contender received.
    var fewest: Int?
    var most: Int?
    var timesNs: [Int64]?
    var rssBytes: Int?
    var idleCpuNs: Int64?
    var idleElapsedNs: Int64?
    var tally: Arrivals.Tally?
    var outcomes: [ScheduledCall.Outcome]?
    /// The times at which each client connected.
    var connections: [[Double]]?
    /// The number of times that a client became a leader.
    var terms: Int?
}

extension Duration {
    var nanoseconds: Int64 {
        components.seconds * 1_000_000_000 + components.attoseconds / 1_000_000_000
    }
}
