import ExampleSupport
import ZooKeeperFaultKit

/// The result of a run.
struct Verdict: Report.Event {
    var event = "verdict"
    var seed: UInt64
    var minutes: Double
    /// The ZooKeeper version that the servers report.
    var servers: String
    var usesTLS = false
    var grants = 0
    var faults = 0
    /// How many workers shut down gracefully.
    var gracefulShutdowns = 0
    /// How many workers had their service group cancelled.
    var cancelledShutdowns = 0
    /// How many holders finished their work while their worker was shutting down.
    var holdersInShutdown = 0
    var violations: [String] = []
    /// Violations on paths where the servers lost a transaction that they had acknowledged.
    var violationsOfServers: [String] = []
    /// The longest time for which a contender waited for a lock that had no holder, in seconds.
    var longestGap = 0.0
    /// How many holders were notified to stop because their lease was about to expire.
    var stoppedHolders = 0
    /// How many of the stopped holders had their session expire before they could release the lock.
    var expiredHolders = 0
    /// The shortest time between such a holder's cancellation and the servers deleting its znode, in seconds.
    var smallestMargin: Double?
    /// How many writes the database rejected because of a stale token.
    var refusedWrites = 0
    /// How many transactions entered or left the queues of several keys.
    var groupedTransactions = 0
    /// How often the path of a key was created after it had been deleted.
    var recreatedKeyPaths = 0
    var workloads = ObservationChecker.Statistics()
    /// The result of the check for needless losses, which needs the `long-hold` workload.
    var availability: AvailabilityStatistics?
    /// Why a kind of fault could not be injected, keyed by its name.
    var unavailableFaults: [String: String] = [:]
    /// The directory with the workers' journals and the database, if there is a violation.
    var journals: String?

    var description: String {
        var lines = violations.map { "VIOLATION \($0)" } + violationsOfServers.map { "lost by the servers: \($0)" }
        if let journals { lines.append("the workers' journals and the database are in \(journals)") }
        lines += unavailableFaults.map { "\($0) was not injected, because \($1)" }
        if let availability { lines.append("availability: \(availability)") }
        let margin = smallestMargin.map {
            ", \(expiredHolders) of them at least \($0) s before their session expired"
        }
        lines.append(
            "workloads: \(workloads.guardedWrites) guarded writes, \(workloads.rejectedGuardedWrites) late ones rejected, "
                + "\(workloads.keySetGrants) key set grants with at most \(workloads.mostOvertakes) overtakes, "
                + "\(workloads.overloadGrants) grants in overload bursts, \(workloads.completedPeriods) job periods "
                + "completed, \(workloads.inspections) open sessions inspected")
        lines.append(
            "keyed locks: \(groupedTransactions) grouped transactions, \(recreatedKeyPaths) key paths recreated")
        lines.append(
            "seed \(seed), \(minutes) min, ZooKeeper \(servers)\(usesTLS ? " with TLS" : ""): "
                + "\(violations.count) violations; \(grants) grants, "
                + "\(faults) faults, longest gap \(longestGap) s, \(stoppedHolders) holders stopped in time\(margin ?? ""), "
                + "\(refusedWrites) late writes rejected, \(gracefulShutdowns) graceful and "
                + "\(cancelledShutdowns) cancelled shutdowns with \(holdersInShutdown) holders")
        return lines.joined(separator: "\n")
    }
}
