import ZooKeeper
import _ZooKeeperMutex

/// What the concurrent ``RunOnce`` calls of one client share.
final class RunOnceCalls: Sendable {
    /// The calls for one path that have found no valid result.
    final class Group: Sendable {
        /// Resolves when one of the calls has had to wait for the lock, or has been granted it.
        let contention = Promise<Void>()
        /// The latest result that one of the calls has computed, and when that computation began.
        let latest = Locked<(bytes: [UInt8], start: ContinuousClock.Instant, fingerprint: [UInt8]?)?>(nil)
    }

    let latestReads: SharedRequests<RunOnceSnapshot> = SharedRequests()
    let resultReads = SharedRequests<RunOnceSnapshot>()
    let resultWatches = SharedRequests<(RunOnceSnapshot, Watch)>()
    let clockReads = SharedRequests<Void>()
    private let groups = Locked<[NodePath: (group: Group, count: Int)]>([:])

    func join(_ path: NodePath) -> Group {
        groups.withLock { groups in
            let (group, count) = groups[path] ?? (Group(), 0)
            groups[path] = (group, count + 1)
            return group
        }
    }

    func leave(_ path: NodePath) {
        groups.withLock { groups in
            if let (group, count) = groups.removeValue(forKey: path), count > 1 { groups[path] = (group, count - 1) }
        }
    }
}

extension RunOnce {
    /// A call that has found no valid result.
    struct Call: Sendable {
        var evaluator: RunOnceEvaluator
        var group: RunOnceCalls.Group
        var start: ContinuousClock.Instant

        /// The result of a computation that began in this client after the call. Frequent invalidations can overwrite the
        /// stored copy before its waiters have read it.
        var localResult: [UInt8]? {
            group.latest.withLock { $0 }.flatMap {
                start < $0.start && evaluator.matches($0.fingerprint) ? $0.bytes : nil
            }
        }

        /// Returns the outcome that ends the call's wait, if there is one.
        func decision(for snapshot: RunOnceSnapshot) -> RunOnceEvaluator.Decision? {
            let decision = evaluator.decision(for: snapshot, isExpired: true)
            return decision == .compute ? localResult.map { .value($0) } : decision
        }
    }

    var calls: RunOnceCalls { client.attachments.value(of: RunOnceCalls.self) { RunOnceCalls() } }
}
