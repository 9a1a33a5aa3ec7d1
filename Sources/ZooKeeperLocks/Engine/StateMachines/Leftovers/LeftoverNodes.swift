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
        var attempts = 0
    }

    enum Query: Sendable {
        case flush
        case list(NodePath)
        case delete(Removal)
        /// A server checks the permission to delete first, so a denial does not show that the znode exists.
        case exists(Removal)

        var request: Request {
            switch self {
            case .flush: .emptyWrite
            case .list(let parent): .children(parent, watch: nil)
            case .delete(let removal): .delete(removal.node, version: nil)
            case .exists(let removal): .exists(removal.node, watch: nil)
            }
        }
    }

    enum Event: Sendable {
        /// A create request with this path was abandoned. A sequential znode's path has no sequence number. Unless
        /// `deletes` is true, the znode is only reported when it appears.
        case abandoned(NodePath, Context, deletes: Bool = true)
        /// Delete this znode, and retry until it is deleted or the session ends. An orphan gets only one attempt.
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
    private var end: RequestFailure?
    private var actions: [Action] = []

    /// Limits the concurrent listings and retries of orphans. Even a full history is searched in 128 round trips.
    private static var maximumBurst: Int { 128 }

    init(capacity: Int = 16_384) { self.capacity = capacity }

    mutating func handle(_ event: Event) -> [Action] {
        switch event {
        case .abandoned(let path, let context, let deletes):
            if end == nil { remember(path, context, deletes) }
            search()
        case .discarded(let node, let context): remove(node, context)
        case .connected:
            retryDeletes()
            due = Set(requests.keys)
            search()
        case .timerFired:
            hasTimer = false
            search()
            retryOrphans()
        case .paused: retryDeletes()
        case .response(.flush, let result): searched(nil, result)
        case .response(.list(let parent), let result): searched(parent, result)
        case .response(.delete(let removal), .failure(let failure)) where failure.code == .notAuthorized && end == nil:
            actions.append(.send(.exists(removal)))
        case .response(.exists(let removal), .success): deleted(removal, .failure(RequestFailure(.notAuthorized)))
        case .response(.delete(let removal), let result), .response(.exists(let removal), let result):
            deleted(removal, result.map { _ in })
        case .sessionEnded(let code):
            end = RequestFailure(code)
            requests = [:]
            history = []
            due = []
            unlisted = []
            orphans = [:]
            retryDeletes()
        }
        if !requests.isEmpty || !orphans.isEmpty, !hasTimer {
            hasTimer = true
            actions.append(.startTimer)
        }
        defer { actions = [] }
        return actions
    }

    // MARK: Deleting

    private mutating func remove(_ node: NodePath, _ context: Context?) {
        delete(Removal(node: node, context: context))
    }

    private mutating func delete(_ removal: Removal) {
        if let end { deleted(removal, .failure(end)) } else { actions.append(.send(.delete(removal))) }
    }

    private mutating func retryDeletes() {
        for removal in exchange(&retries, with: []) { delete(removal) }
    }

    /// The permission may have been granted since. The random choice keeps a few orphans from hiding the others.
    private mutating func retryOrphans() {
        let nodes = orphans.flatMap { parent, names in names.map { parent.appending(unchecked: $0) } }
        for node in nodes.shuffled().prefix(Self.maximumBurst) { remove(node, nil) }
    }

    private mutating func deleted(_ removal: Removal, _ result: Result<Void, RequestFailure>) {
        let parent = removal.node.parent ?? .root
        let name = String(removal.node.name)
        let isOrphan = orphans[parent]?.contains(name) == true
        switch result {
        case .failure(let failure) where failure.mayBeRetried && end == nil && !isOrphan:
            if retries.isEmpty { actions.append(.pause(.backOff(attempt: removal.attempts + 1))) }
            return retries.append(Removal(node: removal.node, context: removal.context, attempts: removal.attempts + 1))
        case .failure(let failure) where failure.code != .noNode:
            guard !isOrphan, end == nil else { break }
            if failure.code == .notAuthorized { orphans[parent, default: []].insert(name) }
            actions.append(.reportOrphan(removal.node, failure))
        case .success, .failure:
            orphans[parent]?.remove(name)
            if orphans[parent]?.isEmpty == true { orphans[parent] = nil }
        }
        if let context = removal.context { actions.append(.finish(removal.node, context, result)) }
    }

    // MARK: Finding late znodes

    private mutating func remember(_ path: NodePath, _ context: Context, _ deletes: Bool) {
        let parent = path.parent ?? .root
        let name = String(path.name)
        requests[parent, default: [:]][name] = (context, deletes)
        history.append((parent, name))
        due.insert(parent)
        guard history.count > capacity, let oldest = history.popFirst(), forget(oldest.name, in: oldest.parent) != nil,
            !exchange(&hasOverflowed, with: true)
        else { return }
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

    /// - Parameter parent: The parent that was listed, or `nil` for the quorum write.
    private mutating func searched(_ parent: NodePath?, _ result: RequestResult) {
        searchCount -= 1
        // A permanent error also completes the write, because a quorum agrees on it as on any other.
        if case .failure(let failure) = result, failure.mayBeRetried {
            if let parent { unlisted.append(parent) }
            due.formUnion(exchange(&unlisted, with: []).filter { requests[$0] != nil })
            return
        }
        if let parent, case .success(.children(let names, _)) = result {
            for name in names { removeIfLate(name, in: parent) }
        }
        while searchCount < Self.maximumBurst, let next = unlisted.popLast() {
            searchCount += 1
            actions.append(.send(.list(next)))
        }
        if !due.isEmpty { search() }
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
