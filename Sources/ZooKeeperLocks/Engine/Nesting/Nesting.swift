import ZooKeeper

/// What the current task holds on one client, and how deeply it is nested.
///
/// It describes the bodies that the task runs in or was started from, which ``RunningBody`` records.
struct Nesting {
    /// A lease that a request would have to wait for.
    struct Conflict: Sendable {
        var path: NodePath
        var lease: Lease
    }

    /// The leases that have not been released, innermost last. A lost lease counts, since its znode may still exist.
    private var entries: [(lease: Lease, enclosing: RunningBody.Enclosing)] = []
    /// The number of enclosing bodies, including those of batches.
    private(set) var depth = 0

    init(of client: ZooKeeperClient, in bodies: [RunningBody.Enclosing] = RunningBody.enclosing) {
        for enclosing in bodies where enclosing.body.belongs(to: client) {
            depth += 1
            if let lease = enclosing.body.lease, !lease.isLockReleased { entries.append((lease, enclosing)) }
        }
    }

    /// Describes what the caller holds to the ``AdmissionQueue``, which delays a call for `paths` until the session has
    /// room for its znodes. The call must not wait there for a lock or for room that only its own caller can release.
    func caller(requesting paths: @autoclosure () -> [NodePath]) -> AdmissionDemand.Caller {
        var caller = AdmissionDemand.Caller()
        var counted = [ObjectIdentifier]()
        caller.depth = depth
        for (lease, enclosing) in entries {
            let driver = lease.contender.driver
            if enclosing.awaitsCurrentTask, !Set(paths()).isDisjoint(with: driver.paths) {
                caller.holdsRequestedLock = true
            }
            // Another task's body can still release its lock, and the scopes of a reentrant lock share one contender.
            let isCalledByBodyItself = enclosing.taskDistance == 0
            guard isCalledByBodyItself, !counted.contains(ObjectIdentifier(driver)) else { continue }
            counted.append(ObjectIdentifier(driver))
            caller.heldBytes += lease.contender.ticket.reservation?.bytes ?? 0
        }
        return caller
    }

    /// The leases whose bodies cannot end before the current task does. Lost leases are excluded, because the loss
    /// cancels the current task and so ends any wait.
    var awaitingCurrentTask: Nesting {
        var result = self
        result.entries = entries.filter { $0.enclosing.awaitsCurrentTask && $0.lease.currentLoss() == nil }
        return result
    }

    /// The leases whose bodies are suspended in the current call, and so can neither cancel it nor release the lease.
    /// Lost leases are excluded.
    var heldByCurrentTask: Nesting {
        var result = awaitingCurrentTask
        result.entries.removeAll { $0.enclosing.taskDistance > 0 }
        return result
    }

    /// Returns the znodes, of any client, that cannot be released before the current task ends, outermost first.
    static func nodesAwaitingCurrentTask(in bodies: [RunningBody.Enclosing]) -> [NodePath] {
        bodies.filter(\.awaitsCurrentTask).compactMap(\.body.lease)
            .filter { !$0.isLockReleased && $0.currentLoss() == nil }
            .flatMap(\.contender.nodes)
    }

    /// Returns the leases that cover `path`, innermost last.
    func leases(on path: NodePath) -> [Lease] {
        entries.map(\.lease).filter { $0.contender.driver.paths.contains(path) }
    }

    /// Returns a lease that has to be released before a request for `paths` can be granted; `nil` if there is none.
    ///
    /// - Parameter includingReaders: Whether a reader conflicts with another, as it does if a writer is queued between
    ///   them.
    func conflict(with policy: QueuePolicy, on paths: [NodePath], includingReaders: Bool = false) -> Conflict? {
        let requested = Set(paths)
        for (lease, _) in entries.reversed() {
            guard let path = lease.contender.driver.paths.first(where: requested.contains) else { continue }
            switch (lease.claim, policy.claim) {
            case (.read, .read) where !includingReaders: continue
            case (.permits, .permits(let count)):
                let held = HeldPermits(of: leases(on: path))?.permits ?? 0
                if held + count <= (policy.permits ?? 0) { continue }
            default: break
            }
            return Conflict(path: path, lease: lease)
        }
        return nil
    }
}

extension RunningBody {
    /// The lease that the body runs under; `nil` if it runs under a batch, or has ended.
    var lease: Lease? {
        let holder = holder
        return holder as? Lease ?? (holder as? HeldKeys)?.lease
    }
}

extension HeldPermits {
    /// Sums the permits of `leases`, or returns `nil` if they hold none. Leases that share a contender are counted
    /// once.
    init?(of leases: some Sequence<Lease>) {
        var held: [ObjectIdentifier: Int] = [:]
        var last: SequenceNumber?
        for lease in leases {
            guard case .permits(let count) = lease.claim, let number = SequenceNumber(ofName: String(lease.node.name))
            else { continue }
            held[ObjectIdentifier(lease.contender)] = count
            if last?.precedes(number) ?? true { last = number }
        }
        guard let last else { return nil }
        self.init(permits: held.values.reduce(0, +), last: last)
    }
}
