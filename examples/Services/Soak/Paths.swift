/// The znode paths that the workers contend for.
enum Paths {
    static let root = "/soak"
    static let lock = "/soak/lock"
    static let turns = "/soak/turns"
    static let readWrite = "/soak/read-write"
    static let permits = "/soak/permits"
    static let accounts = ["/soak/accounts/a", "/soak/accounts/b", "/soak/accounts/c"]
    static let stripes = "/soak/stripes"
    static let keys = "/soak/keys"
    /// The keys that all workers contend for. Two of them have to be escaped.
    static let sharedKeys = ["4711", "eu/order 42", ".."]
    static let election = "/soak/election"
    static let claims = "/soak/claims"
    /// The path under which `BatchClaim` stores its claims.
    static let claimed = "/soak/claims/claims"
    static let items = (1...20).map { "item-\($0)" }
    static let results = "/soak/results"
    /// The lock with guarded writes that all workers contend for.
    static let guarded = "/soak/guarded/shared"
    /// The znode that guarded transactions write.
    static let guardedData = "/soak/guarded/data"
    /// The keyed lock that keeps a client busy while it hands over a guarded lock.
    static let busy = "/soak/guarded/busy"
    /// The keyed lock on which `withLocks` competes with single keys.
    static let keySet = "/soak/key-set"
    static let setKeys = (100..<400).map { "\($0)" }
    /// The keys of the set whose holds are recorded. They include the first key, which is the path of the set's lease.
    static let checkedSetKeys = setKeys.prefix(8)
    static let reusedKeys: String = "/soak/reused-keys"
    static let overload = "/soak/overload"
    static let longHolds = "/soak/long-holds"
    static let job = "/soak/job"
    /// The persistent children of ``job``.
    static let jobNodes = ["schedule", "schedule-history", "schedule-control"].map { "\(job)/\($0)" }

    /// Returns the lock with guarded writes that only one worker uses.
    static func guarded(of worker: Int) -> String { "/soak/guarded/worker-\(worker)" }

    /// Returns whether a multi-lock uses the path. It can wait for another path while this one is free.
    static func hasMultiLock(_ path: String) -> Bool { accounts.contains(path) || path.hasPrefix(keySet) }

    /// Returns the keys from which a worker chooses its bursts.
    static func burstKeys(of worker: Int) -> [String] { (1...64).map { "worker-\(worker)-\($0)" } }

    /// Returns the number of permits at a path. See `HistoryChecker.permits`.
    static func permits(of path: String) -> Int {
        switch path {
        case permits: 3
        // This exceeds the number of readers, so readers never exclude each other.
        case readWrite: 1000
        default: 1
        }
    }
}
