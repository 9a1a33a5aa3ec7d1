import ZooKeeper

// MARK: - Leaving the queues

/// Handles leaving all queues. The contender deletes only its own znodes, in one transaction. If that fails,
/// for example because one is already missing, ``LeftoverNodes`` deletes them separately.
extension MultiLockMachine {
    mutating func giveUp(_ reason: QueueMachine.ExitReason) {
        guard exitReason == nil else { return }
        switch phase {
        case .held, .leaving(isReturning: false), .ended:
            return
        case .waiting, .verifying, .awaitingRetry(.verify), .delayed(.verify):
            exitReason = reason
            // As in a single queue, a last listing shows a caller that has timed out who is ahead by now.
            if reason == .timedOut, isConnected, let queue = blockingQueue {
                actions.append(.inQueue(queue, .send(.list(step: QueueMachine.refreshPositionStep))))
            }
            leave(nodes)
        case .readingCzxid(let names, _):
            exitReason = reason
            leave(nodes(named: names))
        case .idle, .betweenSessions, .creatingParents, .awaitingRenewal, .awaitingRetry(.enter),
            .awaitingRetry(.createParents),
            .delayed:
            exitReason = reason
            finish()
        case .entering, .recovering, .awaitingRetry(.recover), .leaving(isReturning: true):
            // Znodes may exist, but that is not known until the response arrives.
            exitReason = reason
            if !isConnected { reportExit() }
        }
    }

    mutating func release() {
        guard case .held(let isLost) = phase else { return }
        exitReason = .released
        let nodes = nodes
        guard !isLost else { return leave(nodes) }
        var recording: [Int: Int32] = [:]
        for queue in queues.indices { if let version = queues[queue].lastHeadVersion { recording[queue] = version } }
        leave(nodes, recording: recording)
    }

    /// Deletes the contender's znodes in one transaction.
    ///
    /// - Parameters:
    ///   - recording: For each queue in which the znode is recorded as the last head, the version of the parent.
    ///   - isReturning: Whether the contender enters the queues again afterwards.
    mutating func leave(_ nodes: [Node], recording: [Int: Int32] = [:], isReturning: Bool = false) {
        recordPosition()
        // The fast path can use the deletion of a znode that was first in its queue.
        let queuesWhereFirst = queues.indices.filter { queues[$0].firstNode != nil }
        resetQueues()
        transition(to: .leaving(isReturning: isReturning))
        guard !nodes.isEmpty else { return finishIfClean() }
        pendingDeletes = Set(nodes)
        actions.append(.removeAll(nodes, recording: recording, first: queuesWhereFirst))
        if !isConnected { reportExit() }
    }

    private var blockingQueue: Int? { queues.indices.first { !heads.contains($0) } }

    mutating func positionRefreshed(in queue: Int, _ listing: QueueListing) {
        guard case .leaving = phase, let own = pendingDeletes.first(where: { $0.queue == queue }),
            let ahead = QueueView(listing, own: ContenderName(own.name), policy: policy, injectedBugs: .none)?.summary
        else { return }
        lastKnownPosition = (queue, ahead)
    }

    /// Records the contender's position, to report to a caller that does not get the lock.
    private mutating func recordPosition() {
        guard let queue = exitQueue ?? blockingQueue, queues.indices.contains(queue),
            let ahead = queues[queue].lastKnownPosition
        else { return }
        lastKnownPosition = (queue, ahead)
    }

    // MARK: Deleting znodes

    mutating func removedAll(_ result: Result<Void, RequestFailure>) {
        guard case .leaving = phase else { return }
        if case .success = result { pendingDeletes = [] }
        actions += pendingDeletes.sorted { ($0.queue, $0.name) < ($1.queue, $1.name) }.map(Action.discard)
        finishIfClean()
    }

    mutating func removed(_ node: Node) {
        let wasPending = pendingDeletes.remove(node) != nil
        if wasPending { finishIfClean() }
    }

    private mutating func finishIfClean() {
        guard case .leaving(let isReturning) = phase, pendingDeletes.isEmpty else { return }
        if isReturning, exitReason == nil { reenter() } else { finish() }
    }

    // MARK: End

    mutating func finish() {
        recordPosition()
        resetQueues()
        reportExit()
        transition(to: .ended)
        actions.append(.end)
    }

    mutating func reportExit() {
        guard let reason = exitReason, !hasReportedExit else { return }
        hasReportedExit = true
        actions.append(.reportExit(reason, queue: exitQueue ?? lastKnownPosition?.queue, lastKnownPosition?.ahead))
    }
}
