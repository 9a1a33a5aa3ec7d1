import ZooKeeper
import ZooKeeperLocks

/// A lock queue from the point of view of a nested zklock, whose enclosing runs hold their locks until it exits.
struct NestedQueue {
    let snapshot: QueueSnapshot
    private let enclosing: Set<Substring>

    /// - Parameter enclosing: The names of the enclosing runs' znodes.
    init(_ snapshot: QueueSnapshot, enclosing: Set<Substring>) {
        self.snapshot = snapshot
        self.enclosing = enclosing
    }

    /// The claims of the enclosing runs that are in this queue.
    var enclosingClaims: [Claim] { snapshot.entries.filter { enclosing.contains($0.node.name) }.map(\.claim) }

    /// Returns whether `claim` cannot be granted before an enclosing run ends. Because the queue is FIFO, that is also
    /// the case if a waiter ahead depends on an enclosing run.
    ///
    /// - Parameter session: The contender's session. If it has no entry in the queue, all entries count as ahead of it.
    func blocks(_ claim: Claim, of session: Int64?) -> Bool {
        var heldByEnclosingRuns: [Claim] = []
        var reserved = 0
        func conflicts(_ claim: Claim) -> Bool {
            guard !heldByEnclosingRuns.isEmpty else { return false }
            switch claim {
            case .exclusive, .write: return true
            case .read: return heldByEnclosingRuns.contains { $0 != .read }
            case .permits(let count):
                // If the path is not a semaphore, the acquire call fails with its own error.
                guard let permits = snapshot.permits else { return false }
                return heldByEnclosingRuns.reduce(reserved + count) { $0 + Self.permits(of: $1) } > permits
            }
        }
        for entry in snapshot.entries {
            // The session is also 0 if the server hides a znode's `Stat`, because the client may not read that znode.
            let isPersistent = entry.session == 0 && !entry.isHidden
            if enclosing.contains(entry.node.name) {
                heldByEnclosingRuns.append(entry.claim)
            } else if isPersistent, heldByEnclosingRuns.isEmpty {
                // While the permit count is being reduced, persistent znodes at the head of the queue reserve permits.
                reserved += Self.permits(of: entry.claim)
            } else if entry.session == session {
                // This is the contender's own entry, and those behind it cannot block it.
                break
            } else if conflicts(entry.claim) {
                return true
            }
        }
        return conflicts(claim)
    }

    private static func permits(of claim: Claim) -> Int {
        if case .permits(let count) = claim { count } else { 0 }
    }
}
