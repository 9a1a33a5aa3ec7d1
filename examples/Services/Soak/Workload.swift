import ArgumentParser

/// A group of related jobs that the workers run.
enum Workload: String, Codable, CaseIterable, ExpressibleByArgument {
    /// Contention for one lock of each kind.
    case recipes
    case guardedWrites = "guarded-writes"
    case keySet = "key-set"
    case reusedKeys = "reused-keys"
    case overload
    case scheduledJob = "scheduled-job"
    case longHold = "long-hold"
}
