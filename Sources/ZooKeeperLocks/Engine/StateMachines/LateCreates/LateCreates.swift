import ZooKeeper

/// Finds the znodes of create requests that are executed after their sender has abandoned them. It is a pure value,
/// with no clock or I/O.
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
/// writes periodically. The name in an abandoned request must never be used again.
struct LateCreates<Context: Sendable>: Sendable {
    enum Event: Sendable {
        /// A create request with this path was abandoned. A sequential znode's path has no sequence number.
        case abandoned(NodePath, Context)
        case connected
        case timerFired
        /// The response to the most recent ``Action/send(_:)``.
        case response(RequestResult)
    }

    enum Action: Sendable {
        /// Only one request is in flight at a time, so that many paths do not cause a burst after a reconnect.
        case send(Request)
        /// Delete the znode, and retry until it is deleted or the session ends.
        case remove(NodePath, Context)
        /// Send ``Event/timerFired`` after half the session timeout.
        case startTimer
        /// Report that the oldest requests are being forgotten. This occurs at most once.
        case reportOverflow
    }

    private enum Phase: Sendable {
        case idle, flushing
        case listing(NodePath)
    }

    private let capacity: Int
    /// The abandoned requests, by parent and name. Each is executed at most once, so it is dropped when it is found.
    private var requests: [NodePath: [String: Context]] = [:]
    /// The most recently abandoned requests, oldest first, including those that have been found.
    private var history: ArraySlice<(parent: NodePath, name: String)> = []
    /// The parents to list after the next quorum write.
    private var due: Set<NodePath> = []
    /// The parents to list after the most recent quorum write.
    private var unlisted: [NodePath] = []
    private var phase = Phase.idle
    private var hasTimer = false
    private var hasOverflowed = false

    init(capacity: Int = 16_384) { self.capacity = capacity }

    mutating func handle(_ event: Event) -> [Action] {
        var actions: [Action] = []
        switch event {
        case .abandoned(let path, let context): actions = remember(path, context)
        case .connected: due = Set(requests.keys)
        case .timerFired: hasTimer = false
        case .response(let result): return handleResponse(result)
        }
        guard !requests.isEmpty else { return actions }
        if case .idle = phase { actions.append(flush()) }
        if !hasTimer { actions.append(.startTimer) }
        hasTimer = true
        return actions
    }

    private mutating func remember(_ path: NodePath, _ context: Context) -> [Action] {
        let (parent, name) = (path.parent ?? .root, String(path.name))
        requests[parent, default: [:]][name] = context
        history.append((parent, name))
        due.insert(parent)
        guard history.count > capacity, let oldest = history.popFirst(),
            forget(oldest.name, in: oldest.parent) != nil, !hasOverflowed
        else { return [] }
        hasOverflowed = true
        return [.reportOverflow]
    }

    private mutating func forget(_ name: String, in parent: NodePath) -> Context? {
        guard let context = requests[parent]?.removeValue(forKey: name) else { return nil }
        if requests[parent]?.isEmpty == true {
            requests[parent] = nil
            due.remove(parent)
        }
        return context
    }

    private mutating func flush() -> Action {
        (phase, unlisted, due) = (.flushing, due.sorted { $0.string < $1.string }, [])
        return .send(.commit([.check(.root, version: nil)]))
    }

    private mutating func handleResponse(_ result: RequestResult) -> [Action] {
        // A permanent error also completes the flush, because a quorum agrees on it as on any other write.
        if case .failure(let failure) = result, failure.isTransient || failure.outcomeIsUnknown {
            if case .listing(let parent) = phase { unlisted.append(parent) }
            due.formUnion(unlisted.filter { requests[$0] != nil })
            (phase, unlisted) = (.idle, [])
            return []
        }
        var actions: [Action] = []
        if case .listing(let parent) = phase, case .success(.children(let names, _)) = result {
            actions = names.compactMap { removal(of: $0, in: parent) }
        }
        guard let parent = unlisted.popLast() else {
            phase = .idle
            return due.isEmpty ? actions : actions + [flush()]
        }
        phase = .listing(parent)
        return actions + [.send(.children(parent, watch: nil))]
    }

    private mutating func removal(of name: String, in parent: NodePath) -> Action? {
        // A sequence number has ten characters, or eleven if it has a sign and ten digits.
        for suffixLength in [0, 10, 11] {
            guard let context = forget(String(name.dropLast(suffixLength)), in: parent) else { continue }
            return .remove(parent.appending(unchecked: name), context)
        }
        return nil
    }
}
