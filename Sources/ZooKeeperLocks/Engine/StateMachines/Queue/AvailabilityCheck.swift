/// Combines the responses from which a call that does not wait decides whether to enter its queues.
struct AvailabilityCheck: Sendable {
    enum Finding: Hashable, Sendable {
        case nothing
        case busy(queue: Int, QueueView.Ahead)
        /// The listings may be stale, or the path has another number of permits or stripes than the call expects.
        case inconclusive
    }

    private var pendingCount: Int
    private var result = Finding.nothing

    init(pendingCount: Int) { self.pendingCount = pendingCount }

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
        guard isBusy, let head = contenders.min(by: { $0.precedes($1) }) else { return nil }
        return QueueView.Ahead(count: contenders.count, head: head.string)
    }
}
