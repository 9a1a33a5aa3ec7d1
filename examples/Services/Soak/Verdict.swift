import Stage
import ZooKeeperFaultKit

/// What came of a run.
struct Verdict: Report.Event {
    var event = "verdict"
    var seed: UInt64
    var minutes: Double
    /// The version that the servers tell.
    var servers: String
    var grants = 0
    var faults = 0
    /// How many workers shut down gracefully.
    var gracefulShutdowns = 0
    /// How many workers had their service group cancelled.
    var cancelledShutdowns = 0
    /// How many holders finished their work while their worker was shutting down.
    var holdersInShutdown = 0
    var violations: [String] = []
    /// Violations at paths where the servers have lost a transaction that they had confirmed.
    var violationsOfServers: [String] = []
    /// The longest time for which somebody waited for a lock that nobody had, in seconds.
    var longestGap = 0.0
    /// How many holders were told to stop, since their lease was about to end.
    var stoppedHolders = 0
    /// Those of them whose session had ended before they could release the lock.
    var expiredHolders = 0
    /// The shortest time from the end of the work of such a holder until the servers gave its lock away, in seconds.
    var smallestMargin: Double?
    /// How many writes the database has refused, for their old tokens.
    var refusedWrites = 0
    /// The directory with the workers' journals and the database, if there is a violation.
    var journals: String?

    var description: String {
        var lines = violations.map { "VIOLATION \($0)" } + violationsOfServers.map { "lost by the servers: \($0)" }
        if let journals { lines.append("the workers' journals and the database are in \(journals)") }
        let margin = smallestMargin.map {
            ", \(expiredHolders) of them at least \($0) s before the lock was given away"
        }
        lines.append(
            "seed \(seed), \(minutes) min, ZooKeeper \(servers): \(violations.count) violations; \(grants) grants, "
                + "\(faults) faults, longest gap \(longestGap) s, \(stoppedHolders) holders stopped in time\(margin ?? ""), "
                + "\(refusedWrites) late writes refused, \(gracefulShutdowns) graceful and "
                + "\(cancelledShutdowns) cancelled shutdowns with \(holdersInShutdown) holders")
        return lines.joined(separator: "\n")
    }
}
