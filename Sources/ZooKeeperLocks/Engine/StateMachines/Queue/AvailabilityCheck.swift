import ZooKeeper

/// Keeps calls that do not wait out of a busy queue. It is a pure value, with no clock or I/O.
///
/// The znode of such a call stays in the queue for one round trip, and makes the next call fail too. With more than one
/// call per round trip, the lock would never be granted again. After a failure, the session's calls therefore read the
/// queue before they enter it, until one of them gets the lock or none has failed for a session timeout. After an error,
/// the usual entry retries or reports the cause.
struct AvailabilityCheck: Sendable {
    /// What a session's recent calls have found.
    struct History: Sendable {
        /// A queue that was busy may still be free for a call with another claim.
        struct Queue: Hashable, Sendable {
            var pathHash: Int
            var claim: Claim
        }

        var busyQueues = RecentEvents<Queue>()
        /// The names of contenders that are known not to take turns.
        fileprivate var strictHolders = RecentEvents<String>()
    }

    enum Query: Hashable, Sendable {
        case barrier
        /// Reads the number of permits or stripes.
        case settings(NodePath)
        /// Pass the response to ``AvailabilityCheck/handle(_:ofQueue:_:at:)``.
        case list(queue: Int)
        /// Reads the record of a queue's only contender.
        case record(queue: Int, QueueView.Ahead)
    }

    enum Action: Hashable, Sendable {
        case send(Query)
        case enter
        case reject(queue: Int, QueueView.Ahead)
    }

    let paths: [NodePath]
    let policy: QueuePolicy
    let acl: [ACL]
    let stripes: (path: NodePath, layout: StripeLayout)?
    private(set) var responseCount = 0
    /// Set if the listings may be stale, or an entry would fail for another reason than a busy queue.
    private(set) var isInconclusive = false
    private(set) var firstBusy: (queue: Int, position: QueueView.Ahead)?

    private var settingsPath: NodePath? { stripes?.path ?? (policy.isSemaphore ? paths[0] : nil) }

    /// The queries to send first, in this order and without waiting in between.
    var queries: [Query] { [.barrier] + (settingsPath.map { [.settings($0)] } ?? []) + paths.indices.map(Query.list) }

    func request(for query: Query) -> Request {
        switch query {
        // A lagging server could still list a holder whose release has been confirmed, but has caught up once it
        // responds to this write. The write creates a temporary znode in each queue, which shows whether the client may
        // create one. It always fails, because it repeats the first create.
        case .barrier:
            .commit(
                (paths + paths.prefix(1)).map {
                    .create($0.appending(unchecked: "_t_"), data: [], mode: .ephemeral, acl: acl)
                })
        case .settings(let path): .get(path, watch: nil)
        case .list(let queue): .children(paths[queue], watch: nil)
        case .record(let queue, let position): .get(paths[queue].appending(unchecked: position.head), watch: nil)
        }
    }

    mutating func handle(_ listing: QueueListing?, ofQueue queue: Int, _ history: History, at now: Uptime) -> Action? {
        guard let position = listing?.positionIfBusy(for: policy) else { return complete() }
        let mayTakeTurns =
            position.count == 1 && listing?.contenders.first?.claim == .exclusive
            && !history.strictHolders.contains(position.head, at: now)
        return mayTakeTurns ? .send(.record(queue: queue, position)) : complete(busy: (queue, position))
    }

    /// Handles any response other than a listing, and returns the decision once all have arrived.
    ///
    /// The `barrier` is a write that is meant to fail, and keeps the listings from being stale. `settings` reads the
    /// number of permits or stripes, and `record` the data of a queue's only contender.
    mutating func handle(_ result: RequestResult, of query: Query, _ history: inout History, until expiry: Uptime)
        -> Action?
    {
        switch (query, result) {
        // The barrier fails in this way if the client may enter the queues, or if a path is missing.
        case (.barrier, .failure(let failure)) where [.nodeExists, .noNode].contains(failure.code): break
        case (.settings, .success(.data(let data, _))) where hasExpectedSettings(data): break
        // The usual entry retries after any other response, or reports its cause.
        case (.barrier, _), (.settings, _): isInconclusive = true
        // A process that takes turns can keep an idle lock until a contender joins. Any other holder makes the queue
        // busy.
        case (.record(let queue, let position), .success(.data(let data, _))) where Owner(data)?.takesTurns != true:
            // Remember the holder, so that the next calls need not read its record.
            history.strictHolders.insert(position.head, until: expiry)
            return complete(busy: (queue, position))
        case (.record, _), (.list, _): break
        }
        return complete()
    }

    /// Returns whether a path's data has the layout of stripes, or else the number of permits, that the call expects.
    private func hasExpectedSettings(_ data: [UInt8]) -> Bool {
        if let stripes { return stripes.layout == StripeLayout(data) }
        return ParentData(data).permits == policy.permits
    }

    /// Returns the decision once all responses have arrived, in any order.
    private mutating func complete(busy: (queue: Int, position: QueueView.Ahead)? = nil) -> Action? {
        if let busy, busy.queue < (firstBusy?.queue ?? .max) { firstBusy = busy }
        responseCount += 1
        guard responseCount == paths.count + (settingsPath == nil ? 1 : 2) else { return nil }
        return firstBusy.flatMap { isInconclusive ? nil : .reject(queue: $0.queue, $0.position) } ?? .enter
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
        last?.isRenewer == true && allSatisfy { $0.isRenewer || PermitReserve.isReserveNode($0) }
    }
}
