/// How thoroughly a run tested that holders keep their locks.
struct AvailabilityStatistics: Encodable, Equatable, CustomStringConvertible {
    struct Count: Encodable, Equatable {
        var injected = 0
        /// How many of the faults affected a holder that had no excuse for losing its lock.
        var metConditions = 0
        /// How many of those left the holder's connection open but silent for longer than its lease.
        var neededFailover = 0
    }

    /// The faults that a holder can survive, keyed by name.
    var faults: [String: Count] = [:]
    var needlessLosses = 0
    /// The other losses, keyed by the first condition that did not hold.
    var excusedLosses: [String: Int] = [:]

    var description: String {
        func sum(_ field: (Count) -> Int) -> Int { faults.values.map(field).reduce(0, +) }
        func list(_ items: [String]) -> String { items.isEmpty ? "" : " (\(items.sorted().joined(separator: ", ")))" }
        return "\(needlessLosses) needless losses, \(excusedLosses.values.reduce(0, +)) excused"
            + list(excusedLosses.map { "\($0) \($1)" })
            + "; \(sum(\.metConditions)) faults met the conditions"
            + list(faults.map { "\($0) \($1.metConditions) of \($1.injected)" })
            + ", and \(sum(\.neededFailover)) of them needed an early failover"
    }
}
