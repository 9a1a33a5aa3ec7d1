import ZooKeeper
import ZooKeeperLocks

/// The search for deadlocks that `zklock doctor` performs.
enum DeadlockCheck {
    /// Limits the cost of the search on a large tree.
    static let maximumZnodes = 2000

    static func findings(
        under root: NodePath, _ client: ZooKeeperClient, _ connection: ConnectionOptions
    ) async -> [Finding] {
        let report: DeadlockReport
        do throws(ZooKeeperError) {
            report = try await client.deadlocks(under: root, limit: maximumZnodes)
        } catch {
            // Locks work without the permission to list their ancestors, so a denial is not a reason for a warning.
            if error.code == .notAuthorized { return [.ok("skipped the search for deadlocks: cannot read \(root)")] }
            return [.warning("cannot search for deadlocks under \(root): \(error)", "try again with zklock deadlocks")]
        }
        guard report.deadlocks.isEmpty else {
            let text = DeadlockText(connection)
            return report.deadlocks.map { .warning("deadlock: \($0)", "to end it, run: \(text.breakCommand($0))") }
        }
        var summary = "no deadlocks found under \(root)"
        if !report.unreadable.isEmpty { summary += "; unreadable paths: \(report.unreadable.count)" }
        if report.reachedLimit {
            summary += "; the search is limited to \(maximumZnodes) znodes, so run zklock deadlocks for the rest"
        }
        return [.ok(summary)]
    }
}
