import ZooKeeper

/// Owns the znodes of one session that must not exist: those whose delete has failed, and those whose create request
/// was abandoned with an unknown outcome. It is a pure value, with no clock or I/O.
///
/// The leader accepts a session's writes from the server that most recently revalidated the session. A request that is
/// stuck in a stalled server can therefore succeed at any later time, in two ways:
///
/// - The client returns to that server. A quorum write on the new connection queues behind the old request, so a
///   listing after that write shows the znode.
/// - That server forwards an old handshake, and so takes over the session. The client's own server closes the
///   connection at the next write, but keeps responding to reads until then.
///
/// One quorum write and one listing on each connection therefore find every such znode, provided that the session
/// writes periodically. The name of a leftover znode must never be used again.
struct LeftoverNodes<Context: Sendable>: Sendable {
    struct Removal: Sendable {
        var node: NodePath
        /// `nil` for the periodic attempt to delete an orphan.
        var context: Context?
        var scope: DeletionScope
        var attempts = 0
    }

    enum Query: Sendable {
        case flush
        case list(NodePath)
        case delete(Removal)
        /// Follows a delete that was denied.
        case exists(Removal)

        var request: Request {
            switch self {
            case .flush: .emptyWrite
            case .list(let parent): .children(parent, watch: nil)
            case .delete(let removal): removal.scope.request(for: removal.node)
            case .exists(let removal): .exists(removal.scope.firstPath(for: removal.node), watch: nil)
            }
        }
    }

    enum Event: Sendable {
        /// A create request with this path was abandoned. A sequential znode's path has no sequence number. Unless
        /// `deletes` is true, the znode is only reported when it appears.
        case abandoned(NodePath, Context, deletes: Bool = true)
        /// Delete this znode and its ``Witness``, and retry until they are deleted or the session ends. An orphan gets
        /// only one attempt.
        case discarded(NodePath, Context)
        case connected
        case timerFired
        case paused
        case response(Query, RequestResult)
        case sessionEnded(ZooKeeperError.Code)
    }

    enum Action: Sendable {
        case send(Query)
        /// Report the final result of the znode's delete, which is `noNode` if it was already missing.
        case finish(NodePath, Context, Result<Void, RequestFailure>)
        /// Send ``Event/timerFired`` after half the session timeout.
        case startTimer
        /// Send ``Event/paused`` after this pause.
        case pause(QueueMachine.Pause)
        /// Report a znode that cannot be deleted.
        case reportOrphan(NodePath, RequestFailure)
        /// Report that the oldest requests are being forgotten. This occurs at most once.
        case reportOverflow
    }

    /// The names of the znodes that the client lacks permission to delete, by parent.
    var orphans: [NodePath: Set<String>] = [:]

    private let capacity: Int
    /// The abandoned requests, by parent and name. Each is executed at most once, so it is dropped when it is found.
    private var requests: [NodePath: [String: (context: Context, deletes: Bool)]] = [:]
    /// The most recently abandoned requests, oldest first, including those that have been found.
    private var history: ArraySlice<(parent: NodePath, name: String)> = []
    /// The parents to list after the next quorum write.
    private var due: Set<NodePath> = []
    /// The parents to list after the most recent quorum write.
    private var unlisted: [NodePath] = []
    /// The number of quorum writes and listings in flight.
    private var searchCount = 0
    /// The deletes to retry, in their original order.
    private var retries: [Removal] = []
    private var hasTimer = false
    private var hasOverflowed = false
    /// The failure of every delete once the session has ended.
    private var sessionEnd: RequestFailure?
    private var actions: [Action] = []

    private var isSessionAlive: Bool { sessionEnd == nil }

    /// Limits the concurrent listings and retries of orphans. Even a full history is searched in 128 round trips.
    private static var maximumBurst: Int { 128 }

    init(capacity: Int = 16_384) { self.capacity = capacity }

    /// Handles an event and returns the actions that the driver must perform, in order.
    ///
    /// An *abandoned* create request has an unknown outcome, and a server may still execute it. A *search* finds such
    /// znodes with a quorum write, followed by listings of their parents. An *orphan* is a znode that the client was
    /// not permitted to delete.
    mutating func handle(_ event: Event) -> [Action] {
        switch event {
        case .abandoned(let path, let context, let deletes):
            if isSessionAlive { remember(path, context, deletes) }
            search()
        case .discarded(let node, let context): remove(node, context)
        case .connected:
            retryDeletes()
            // An abandoned request may have been executed since the last search, so each connection searches all
            // parents.
            due = Set(requests.keys)
            search()
        case .timerFired:
            hasTimer = false
            search()
            retryOrphans()
        case .paused: retryDeletes()
        case .response(.flush, let result): flushed(result)
        case .response(.list(let parent), let result): listed(parent, result)
        case .response(.delete(let removal), .failure(let failure))
        where failure.code == .notAuthorized && isSessionAlive:
            // A server checks the permission to delete first, so a denial does not show that the znode exists.
            actions.append(.send(.exists(removal)))
        case .response(.exists(let removal), .success): deleted(removal, .failure(RequestFailure(.notAuthorized)))
        case .response(.delete(let removal), let result), .response(.exists(let removal), let result):
            deleted(removal, result.map { _ in })
        case .sessionEnded(let code):
            sessionEnd = RequestFailure(code)
            requests = [:]
            history = []
            due = []
            unlisted = []
            orphans = [:]
            // This only reports the end of the session to the callers that await a delete.
            retryDeletes()
        }
        let hasPeriodicWork = !requests.isEmpty || !orphans.isEmpty
        if hasPeriodicWork, !hasTimer {
            hasTimer = true
            actions.append(.startTimer)
        }
        defer { actions = [] }
        return actions
    }

    // MARK: Deleting

    private mutating func remove(_ node: NodePath, _ context: Context?) {
        delete(Removal(node: node, context: context, scope: DeletionScope(of: node)))
    }

    private mutating func delete(_ removal: Removal) {
        if let sessionEnd { deleted(removal, .failure(sessionEnd)) } else { actions.append(.send(.delete(removal))) }
    }

    private mutating func retryDeletes() {
        for removal in exchange(&retries, with: []) { delete(removal) }
    }

    /// The permission may have been granted since. The random choice keeps a few orphans from hiding the others.
    private mutating func retryOrphans() {
        let nodes = orphans.flatMap { parent, names in names.map { parent.appending(unchecked: $0) } }
        for node in nodes.shuffled().prefix(Self.maximumBurst) { remove(node, nil) }
    }

    /// Handles the result of a delete. An *orphan* is a znode that the client was not permitted to delete before. It
    /// has been reported already, and the timer retries it. Any other permanent failure is reported, but not retried.
    private mutating func deleted(_ removal: Removal, _ result: Result<Void, RequestFailure>) {
        var removal = removal
        // A contender's znode and its witness are deleted together. If one is missing, delete the other by itself.
        if case .failure(let failure) = result, let remainder = removal.scope.remainder(after: failure) {
            removal.scope = remainder
            return delete(removal)
        }
        let parent = removal.node.parent ?? .root
        let name = String(removal.node.name)
        let isOrphan = orphans[parent]?.contains(name) == true
        switch result {
        case .failure(let failure) where failure.mayBeRetried && isSessionAlive && !isOrphan:
            // The first retry starts a pause, which the later ones share.
            removal.attempts += 1
            if retries.isEmpty { actions.append(.pause(.backOff(attempt: removal.attempts))) }
            return retries.append(removal)
        case .failure(let failure) where failure.code != .noNode:
            guard !isOrphan, isSessionAlive else { break }
            if failure.code == .notAuthorized { orphans[parent, default: []].insert(name) }
            actions.append(.reportOrphan(removal.node, failure))
        case .success, .failure:
            // The znode has been deleted, or was already missing.
            orphans[parent]?.remove(name)
            if orphans[parent]?.isEmpty == true { orphans[parent] = nil }
        }
        guard let context = removal.context else { return }
        // The witness is deleted by itself only if its contender was missing.
        let wasMissing = removal.scope == .witness
        actions.append(
            .finish(removal.node, context, result.flatMap { wasMissing ? .failure(.init(.noNode)) : .success(()) }))
    }

    // MARK: Finding late znodes

    private mutating func remember(_ path: NodePath, _ context: Context, _ deletes: Bool) {
        let parent = path.parent ?? .root
        let name = String(path.name)
        requests[parent, default: [:]][name] = (context, deletes)
        history.append((parent, name))
        due.insert(parent)
        if history.count > capacity { dropOldestRequest() }
    }

    /// Shortens the history, and reports the first time that this forgets a request whose znode may still appear.
    private mutating func dropOldestRequest() {
        guard let oldest = history.popFirst() else { return }
        let pendingRequest = forget(oldest.name, in: oldest.parent)
        guard pendingRequest != nil, !hasOverflowed else { return }
        hasOverflowed = true
        actions.append(.reportOverflow)
    }

    private mutating func forget(_ name: String, in parent: NodePath) -> (context: Context, deletes: Bool)? {
        guard let request = requests[parent]?.removeValue(forKey: name) else { return nil }
        if requests[parent]?.isEmpty == true {
            requests[parent] = nil
            due.remove(parent)
        }
        return request
    }

    /// Sends a quorum write, which the listings of the due parents follow.
    private mutating func search() {
        guard !requests.isEmpty else { return }
        if searchCount == 0 {
            searchCount = 1
            unlisted = due.sorted { $0.string < $1.string }
            due = []
            actions.append(.send(.flush))
        }
    }

    private mutating func flushed(_ result: RequestResult) {
        searchCount -= 1
        // A permanent error also completes the write, because a quorum agrees on it as on any other.
        if case .failure(let failure) = result, failure.mayBeRetried { return postponeSearch() }
        continueSearch()
    }

    /// Handles one listing of a search for *late* znodes, which a server created after their requests were abandoned.
    private mutating func listed(_ parent: NodePath, _ result: RequestResult) {
        searchCount -= 1
        if case .failure(let failure) = result, failure.mayBeRetried {
            unlisted.append(parent)
            return postponeSearch()
        }
        if case .success(.children(let names, _)) = result {
            removeUnmatchedWitnesses(in: QueueListing(names), of: parent)
            for name in names { removeIfLate(name, in: parent) }
        }
        continueSearch()
    }

    /// Leaves the parents that have not been listed to the search after the next quorum write.
    private mutating func postponeSearch() {
        due.formUnion(unlisted.filter { requests[$0] != nil })
        unlisted = []
    }

    /// Sends the next listings, or starts another search if this one has ended and more parents are due.
    private mutating func continueSearch() {
        while searchCount < Self.maximumBurst, let next = unlisted.popLast() {
            searchCount += 1
            actions.append(.send(.list(next)))
        }
        if !due.isEmpty { search() }
    }

    /// Deletes the witnesses of abandoned requests whose contenders are not listed. Those requests stay remembered,
    /// because another connection's server may list a contender that this one omits.
    private mutating func removeUnmatchedWitnesses(in queue: QueueListing, of parent: NodePath) {
        guard !queue.unmatchedWitnesses.isEmpty, let prefixes = requests[parent]?.keys else { return }
        for witness in Set(prefixes.map(Witness.name)).intersection(queue.unmatchedWitnesses).sorted() {
            remove(parent.appending(unchecked: witness), nil)
        }
    }

    private mutating func removeIfLate(_ name: String, in parent: NodePath) {
        // A sequence number has ten characters, or eleven if it has a sign and ten digits.
        for suffixLength in [0, 10, 11] {
            guard let (context, deletes) = forget(String(name.dropLast(suffixLength)), in: parent) else { continue }
            let node = parent.appending(unchecked: name)
            return deletes
                ? remove(node, context) : actions.append(.finish(node, context, .success(())))
        }
    }
}

extension LeftoverNodes.Removal: Equatable, Hashable where Context: Hashable {}
extension LeftoverNodes.Query: Equatable, Hashable where Context: Hashable {}
