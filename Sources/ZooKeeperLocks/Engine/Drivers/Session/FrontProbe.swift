import ZooKeeper

/// One round of requests that finds out which of a semaphore's first contenders have left; see ``QueueFront``.
struct FrontProbe: Sendable {
    /// What must be unchanged since the listing. A missing znode proves a deletion only on a server that has listed the
    /// queue, and a new reserve, which is inserted at the front, also writes to the path.
    struct Basis: Hashable, Sendable {
        var epoch: UInt64
        var pathModification: Int64

        /// - Parameter stat: The path's metadata in the response that the session is delivering.
        init(_ stat: Stat, in session: Session) {
            epoch = session.epoch
            pathModification = stat.mzxid
        }
    }

    var path: NodePath
    var basis: Basis
    var plan: QueueFront.Plan

    /// Reports the contenders that have left, or `nil` if only a listing can show the queue.
    ///
    /// - Parameter watch: Receives watches on the path, and on the contenders up to the waiter.
    func send(
        in session: Session, within timeout: Duration, watch: FrontWatch?,
        handler: @escaping @Sendable (Set<ContenderName>?) -> Void
    ) {
        var hasAllWatches = true
        func reserve(on node: NodePath) -> WatchID? {
            guard let watch else { return nil }
            let reserved = watch.reserve(on: node)
            if reserved == nil { hasAllWatches = false }
            return reserved
        }

        var requests = plan.probed.map { contender -> Request in
            let node = path.appending(unchecked: contender.string)
            let reserved = plan.waiter.precedes(contender) ? nil : reserve(on: node)
            return reserved.map { .get(node, watch: $0) } ?? .exists(node, watch: nil)
        }
        // This response follows the others, so they all have the basis that it shows.
        requests.append(.get(path, watch: reserve(on: path)))

        session.submitAll(requests, deadline: .keepingPlace(after: timeout)) { [hasAllWatches] results in
            guard hasAllWatches, case .success(.data(_, let stat)) = results.last, Basis(stat, in: session) == basis
            else { return handler(nil) }
            handler(deletedContenders(results, isWatching: watch != nil))
        }
    }

    private func deletedContenders(_ results: [RequestResult], isWatching: Bool) -> Set<ContenderName>? {
        var deleted: Set<ContenderName> = []
        for case (let contender, .failure(let failure)) in zip(plan.probed, results) {
            switch failure.code {
            case .noNode: deleted.insert(contender)
            // Only an existing znode has an ACL, but this one cannot be watched.
            case .notAuthorized where !isWatching: break
            default: return nil
            }
        }
        return deleted
    }
}
