/// The znode paths that the workers contend for.
enum Paths {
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
