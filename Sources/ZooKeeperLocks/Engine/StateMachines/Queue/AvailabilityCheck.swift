import ZooKeeper

/// Combines the responses from which a call that does not wait decides whether to enter its queues.
struct AvailabilityCheck: Sendable {
    enum Finding: Hashable, Sendable {
        case nothing
        case busy(queue: Int, QueueView.Ahead)
        /// The listings may be stale, or an entry would fail for another reason than a busy queue.
        case inconclusive
    }

    private var pendingCount: Int
    private var result = Finding.nothing

    init(pendingCount: Int) { self.pendingCount = pendingCount }

    /// Returns the write that precedes the listings. It always fails, because it repeats its first create.
    ///
    /// A lagging server could still list a holder whose release has been confirmed. It has caught up once it responds to
    /// a write, whereas even a deposed leader responds to `sync`. The creates show whether the client may enter at all.
    static func barrier(for paths: [NodePath], acl: [ACL]) -> Request {
        .commit(
            (paths + paths.prefix(1)).map {
                .create($0.appending(unchecked: "_t_"), data: [], mode: .ephemeral, acl: acl)
            })
    }

    static func finding(ofBarrier result: RequestResult) -> Finding {
        guard case .failure(let failure) = result, [.nodeExists, .noNode].contains(failure.code) else {
            return .inconclusive
        }
        return .nothing
    }

    /// Returns whether the queue's only contender could be one that takes turns, which only its record shows.
    static func needsRecord(at position: QueueView.Ahead) -> Bool {
        position.count == 1 && ContenderName(position.head)?.claim == .exclusive
    }

    /// Interprets the read of that record. A process that takes turns can keep an idle lock until a contender joins.
    static func mayBeIdle(_ read: RequestResult) -> Bool {
        guard case .success(.data(let data, _)) = read else { return true }
        return Owner(data)?.takesTurns == true
    }

    /// Returns the result once all findings have arrived, in any order. It specifies the first busy queue.
    mutating func record(_ finding: Finding) -> Finding? {
        switch (result, finding) {
        case (.nothing, _), (_, .inconclusive): result = finding
        case (.busy(let known, _), .busy(let queue, _)) where queue < known: result = finding
        default: break
        }
        pendingCount -= 1
        return pendingCount == 0 ? result : nil
    }
}

extension QueueListing {
    /// Returns the position of a contender that joined the queue now, or `nil` if it would not have to wait.
    func positionIfBusy(for policy: QueuePolicy) -> QueueView.Ahead? {
        let isBusy =
            if let permits = policy.permits, case .permits(let count) = policy.claim {
                contenders.reduce(count) { $0 + policy.weight($1) } > permits
            } else {
                contenders.contains { policy.isBlocked(by: $0, injectedBugs: .none) }
            }
        return isBusy && !contenders.areOnlyRenewing ? end : nil
    }
}

extension BidirectionalCollection<ContenderName> {
    /// Whether these contenders are only renewing their path, which takes a few round trips and is not a hold.
    var areOnlyRenewing: Bool {
        last?.isRenewalMarker == true && allSatisfy { $0.isRenewalMarker || PermitReserve.isReserveNode($0) }
    }
}
