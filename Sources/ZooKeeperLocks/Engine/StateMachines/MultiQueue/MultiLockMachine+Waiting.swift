import ZooKeeper

// MARK: - Waiting and holding

/// Waiting in all queues, each with a machine of its own, until this contender is at the head of every queue.
extension MultiLockMachine {
    /// The contender's nodes, one in each queue.
    var nodes: [Node] {
        queues.indices.compactMap { queue in places[queue].map { Node(queue: queue, name: $0) } }
    }

    mutating func forgetPlaces() {
        lastQueueStep = max(lastQueueStep, queues.map(\.step).max() ?? 0)
        (queues, places, heads) = ([], [:], [])
        isDisplaced = false
        revocation = nil
    }

    /// Takes the places in all queues, and creates a machine for each queue.
    mutating func place(_ names: [String], _ listed: [Result<QueueListing, RequestFailure>], czxid: Int64) {
        attempts = 0
        parentAttempts = 0
        self.czxid = czxid
        forgetPlaces()
        become(.waiting)
        for (queue, name) in names.enumerated() {
            var machine = QueueMachine(
                onlyIfAvailable: onlyIfAvailable, isPlaced: !rules.reentersAlone, policy: policy)
            // Answers to the questions of earlier machines are not meant for this one.
            machine.step = lastQueueStep + 1
            queues.append(machine)
            places[queue] = name
        }
        for (queue, name) in names.enumerated() {
            let own = QueueMachine.Own(name: name, czxid: czxid)
            tell(.placed(own, uuid: uuid, isConnected: isConnected, listed[queue]), to: queue)
        }
        judgeQueues()
    }

    mutating func pass(_ event: QueueMachine.Event, to queue: Int) {
        guard queues.indices.contains(queue) else { return }
        tell(event, to: queue)
        judgeQueues()
    }

    private mutating func passToAll(_ event: QueueMachine.Event) {
        for queue in queues.indices { tell(event, to: queue) }
        judgeQueues()
    }

    /// Passes an event to the machine of one queue. That machine is always told that the lease is valid. Whether it is
    /// gets checked once, when the contender is at the head of all queues.
    private mutating func tell(_ event: QueueMachine.Event, to queue: Int) {
        if rules.reentersAlone, case .created(.success(let own), _) = event { places[queue] = own.name }
        for action in queues[queue].handle(event) {
            switch action {
            case .grant:
                heads.insert(queue)
                newHeads.insert(queue)
            case .displaced:
                isDisplaced = true
            case .lose(let reason):
                // The node at the head of the queue is gone.
                isHeld ? lose(reason) : (isDisplaced = true)
            case .tellRevocation(let request):
                revocation = request
                if isHeld { actions.append(.tellRevocation(request)) }
            case .list, .listAndWatch, .watch, .look, .pause, .tellPosition:
                actions.append(.inQueue(queue, action))
            case .create, .makeParents, .flush, .readNode:
                if rules.reentersAlone { actions.append(.inQueue(queue, action)) }
            case .poke, .replace, .tellDowngrade, .prove, .delete, .yield, .depart, .awaitSession,
                .leaveBehind, .cannotPoke, .end:
                // What concerns all queues is decided for all of them together.
                break
            }
        }
    }

    private var isInQueues: Bool {
        switch phase {
        case .waiting, .proving, .stalled(.prove), .resting(.prove): true
        default: false
        }
    }

    /// Decides what a change in one queue means for all of them.
    private mutating func judgeQueues() {
        guard isInQueues else { return }
        if let queue = queues.firstIndex(where: { $0.departure != nil }) {
            departure = queues[queue].departure
            culprit = queue
            return leave(nodes)
        }
        // Some of the nodes are gone, or there is a second one in a queue. The contender looks for its nodes, gives up
        // all places, and enters again.
        if isDisplaced { return begin(.recover(isSecondLook: false)) }
        guard case .waiting = phase, heads.count == count else { return }
        // Where the contender came to the head earlier, its node has to be watched in this connection. Otherwise the
        // node may be gone.
        let isSure = heads.allSatisfy { newHeads.contains($0) || queues[$0].watchesOwnNode }
        isSure && leaseIsValid ? grant() : begin(.prove)
    }

    private mutating func grant() {
        become(.held(isLost: false))
        actions.append(.grant(nodes, czxid: czxid))
        if let revocation { actions.append(.tellRevocation(revocation)) }
    }

    mutating func proved(_ result: Result<Void, RequestFailure>) {
        guard case .proving = phase else { return }
        switch result {
        case .success where leaseIsValid:
            grant()
        case .success:
            become(.resting(.prove))
            pause(.untilNextProof)
        case .failure(let failure) where failure.code == .noNode:
            begin(.recover(isSecondLook: false))
        case .failure(let failure) where failure.isTransient || failure.outcomeIsUnknown:
            retryLater(.prove)
        case .failure(let failure):
            departure = .failed(failure, operation: "check")
            culprit = failure.failedOperation
            leave(nodes)
        }
    }

    // MARK: Session

    mutating func connected() {
        isConnected = true
        passToAll(.connected)
        if case .stalled(let next) = phase { begin(next) }
        removeStrays()
    }

    mutating func suspended() {
        isConnected = false
        passToAll(.suspended)
        // The clean-up may take as long as the session lasts, and nobody should have to wait for that.
        depart()
    }

    mutating func sessionEnded(_ code: ZooKeeperError.Code) {
        isConnected = false
        strays = [:]
        let before = phase
        switch before {
        case .ended:
            return
        case .betweenSessions where code == .sessionExpired:
            return
        case .held(let isLost):
            if !isLost { actions.append(.lose(LossReason(code))) }
            finish()
        case _ where departure != nil:
            finish()
        // As in ``QueueMachine/sessionEnded(_:)``.
        case _ where code == .sessionExpired || code == .authenticationFailed && isInQueues:
            // All places are lost, and are taken again together.
            forgetPlaces()
            become(.betweenSessions)
            actions.append(.awaitSession)
        default:
            departure = .failed(RequestFailure(code), operation: "acquire")
            finish()
        }
    }

    // MARK: Lease

    mutating func nodeGone(_ node: Node) {
        guard places[node.queue] == node.name else { return }
        pass(.nodeGone(node.name), to: node.queue)
    }

    mutating func leaseEnded(_ reason: LossReason) {
        if isHeld { lose(reason) }
    }

    private mutating func lose(_ reason: LossReason) {
        become(.held(isLost: true))
        actions.append(.lose(reason))
    }

    struct ProvenNode: Hashable, Sendable {
        var nodes: [Node]
        var isHeld: Bool
    }

    /// The nodes whose existence the session should keep proving. For a holder, these are all of its nodes. For a
    /// contender that may be granted the lock soon, one is enough, since only the session matters.
    var provenNode: ProvenNode? {
        switch phase {
        case .held(isLost: false): ProvenNode(nodes: nodes, isHeld: true)
        case .proving: ProvenNode(nodes: Array(nodes.prefix(1)), isHeld: false)
        case .waiting where queues.allSatisfy { $0.provenNode != nil }:
            ProvenNode(nodes: Array(nodes.prefix(1)), isHeld: false)
        default: nil
        }
    }

    /// The nodes that the contender waits for.
    var awaited: [Node] {
        guard case .waiting = phase else { return [] }
        return queues.indices.compactMap { queue in queues[queue].awaited.map { Node(queue: queue, name: $0) } }
    }
}

extension QueueMachine {
    /// Whether the own node is watched in this connection, so that its removal would have been reported.
    fileprivate var watchesOwnNode: Bool {
        guard case .held(let own, _) = phase else { return false }
        return watches[own.name] == .set
    }
}

// MARK: - Leaving the queues

/// Leaving all queues. The contender removes its own nodes and no others: all in one transaction, or one by one if some
/// are already gone. It goes on until all of them are gone or the session is.
extension MultiLockMachine {
    mutating func giveUp(_ reason: QueueMachine.Departure) {
        guard departure == nil else { return }
        switch phase {
        case .held, .leaving(isReturning: false), .ended:
            return
        case .waiting, .proving, .stalled(.prove), .resting(.prove):
            departure = reason
            leave(nodes)
        case .identifying(let names, _):
            departure = reason
            leave(names.enumerated().map { Node(queue: $0, name: $1) })
        case .idle, .betweenSessions, .makingParents, .stalled(.enter), .stalled(.makeParents), .resting(.enter),
            .resting(.makeParents):
            departure = reason
            finish()
        case .entering, .recovering, .stalled(.recover), .resting(.recover), .leaving(isReturning: true):
            // There may be nodes, which is known only when the answer arrives.
            departure = reason
            if !isConnected { depart() }
        }
    }

    mutating func release() {
        guard case .held(let isLost) = phase else { return }
        departure = .released
        let nodes = nodes
        guard !isLost else { return leave(nodes) }
        for node in nodes {
            actions.append(.inQueue(node.queue, .yield(QueueMachine.Own(name: node.name, czxid: czxid))))
        }
        leave(nodes, recording: queues.indices.filter { queues[$0].hasWaited && queues[$0].parentIsOurs == true })
    }

    mutating func leave(_ nodes: [Node], recording: [Int] = [], isReturning: Bool = false) {
        remember()
        let first = queues.indices.filter { queues[$0].firstNode != nil }
        forgetPlaces()
        become(.leaving(isReturning: isReturning))
        guard !nodes.isEmpty else { return finishIfClean() }
        for node in nodes { strays[node] = true }
        actions.append(.removeAll(nodes, recording: recording, first: first))
        if !isConnected { depart() }
    }

    /// Records how far the contender has come, for a caller that waited in vain.
    private mutating func remember() {
        guard let queue = culprit ?? queues.indices.first(where: { !heads.contains($0) }),
            queues.indices.contains(queue), let ahead = queues[queue].lastLook
        else { return }
        lastLook = (queue, ahead)
    }

    // MARK: Removal of nodes

    mutating func removedAll(_ result: Result<Void, RequestFailure>) {
        guard case .leaving = phase else { return }
        switch result {
        case .success:
            strays = [:]
        case .failure(let failure) where failure.isTransient || failure.outcomeIsUnknown:
            for node in strays.keys { strays[node] = false }
            attempts += 1
            pause(.backOff(attempt: attempts))
        case .failure:
            // One of the nodes was already gone, or the contender may not write to a parent.
            for node in strays.keys { strays[node] = false }
            removeStrays()
        }
        finishIfClean()
    }

    mutating func removeStrays() {
        for node in strays.keys.sorted(by: { ($0.queue, $0.name) < ($1.queue, $1.name) }) where strays[node] == false {
            strays[node] = true
            actions.append(.remove(node))
        }
    }

    mutating func removed(_ node: Node, _ result: Result<Void, RequestFailure>) {
        guard strays[node] != nil else { return }
        switch result {
        case .success:
            strays[node] = nil
        case .failure(let failure) where failure.code == .noNode:
            // This is also the answer to a second request, if the answer to the first was lost.
            strays[node] = nil
        case .failure(let failure) where failure.isTransient || failure.outcomeIsUnknown:
            strays[node] = false
            attempts += 1
            actions.append(.pause(.backOff(attempt: attempts), step: step))
        case .failure(let failure):
            strays[node] = nil
            actions.append(.leaveBehind(node, failure))
        }
        finishIfClean()
    }

    private mutating func finishIfClean() {
        guard case .leaving(let isReturning) = phase, strays.isEmpty else { return }
        isReturning && departure == nil ? begin(.enter) : finish()
    }

    // MARK: End

    mutating func finish() {
        remember()
        forgetPlaces()
        depart()
        become(.ended)
        actions.append(.end)
    }

    mutating func depart() {
        guard let departure, !hasDeparted else { return }
        hasDeparted = true
        actions.append(.depart(departure, queue: culprit ?? lastLook?.queue, lastLook?.ahead))
    }
}
