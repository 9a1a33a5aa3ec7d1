/// The recipe that a lock belongs to. The raw value is the `recipe` dimension in metrics and logs.
enum RecipeKind: String, Sendable {
    case lock
    case readLock = "read_lock"
    case writeLock = "write_lock"
    case semaphore
    case multiLock = "multi_lock"
    case stripedLock = "striped_lock"
    case keyedLock = "keyed_lock"
    case runOnce = "run_once"
    case batchClaim = "batch_claim"
    case election
    case job
    case shard
    /// The shared lock that lists the instances of a ``ShardGroup``.
    case shardMember = "shard_member"

    /// Whether the recipe runs for as long as its service does, instead of serving one request.
    var isLongRunning: Bool { self == .election || self == .job || self == .shard || self == .shardMember }
}

/// The rules for ``DistributedLock/Options/metricsName``.
enum MetricsName {
    static let unnamed = "unnamed"
    static let maximumLength = 64

    /// Some backends do not escape dimension values, so a quote or a line break would corrupt all of their output.
    static func isValid(_ name: String) -> Bool {
        (1...maximumLength).contains(name.utf8.count)
            && name.utf8.allSatisfy { byte in
                (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte | 0x20)
                    || (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte) || "_-./".utf8.contains(byte)
            }
    }
}
