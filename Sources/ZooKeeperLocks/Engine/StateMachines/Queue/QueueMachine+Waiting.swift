import ZooKeeper

// MARK: - Waiting

/// Handles waiting behind other contenders. Once none is left, ``advance(_:)`` grants the lock without another request.
///
/// A contender is *armed* when it knows that its predecessor is the head of the queue, and that both the predecessor's
/// znode and its own exist and are watched in the current connection. An armed contender holds the lock as soon as the
/// predecessor's znode is deleted. All of these conditions are necessary: the predecessor could be a waiter that
/// stopped waiting, another client could have deleted the contender's znode, and events that occur during a
/// disconnection are delivered afterwards in no particular order.
///
/// The first listing may already show that the predecessor is the head. If it does not, the contender also watches the
/// znode ahead of the predecessor, the *second predecessor*. When that znode is deleted, the contender reads the
/// parent's data, which does not delay any grant. A holder that had to wait records its name there as the *last head*,
/// in the transaction that deletes its znode. If the last head is the second predecessor or a later contender, then
/// every contender ahead of the predecessor has left, because none can rejoin at its old position. Otherwise the
/// contender lists the queue again.
extension QueueMachine {
    struct Wait: Hashable, Sendable {
        var own: OwnNode
        var predecessor: ContenderName
        /// The contender ahead of the predecessor, for as long as it may still exist.
        var secondPredecessor: ContenderName?
        /// Whether the predecessor is known to be the head of the queue.
        var predecessorIsHead: Bool
        var predecessorIsGone = false
        /// Whether the parent is being read because the second predecessor was deleted.
        var isReadingParent = false
    }

    mutating func wait(_ own: OwnNode, _ view: QueueView) {
        hasWaited = true
        guard let predecessor = view.predecessor, case .afterPredecessor(let isHead) = view.grantCondition else {
            // A listing requested before the child watch was set may be missing the latest change.
            return watches[Self.allChildren] == .set ? transition(to: .firstWaiter(own)) : begin(.listAndWatch(own))
        }
        wait(
            Wait(
                own: own, predecessor: predecessor, secondPredecessor: view.secondPredecessor, predecessorIsHead: isHead
            ))
    }

    private mutating func wait(_ wait: Wait) {
        let list = watches[wait.predecessor.string] == .rejected ? Self.allChildren : nil
        let needed = [wait.own.name, wait.predecessor.string, wait.secondPredecessor?.string, list]
        watches.keep { needed.contains($0) }
        transition(to: .waiting(wait))
        requestMissingWatches()
        // Read the parent now to learn whether this contender may record itself as the last head when it releases.
        if wait.predecessorIsHead, policy.isExclusive, parentIsOurs == nil, isConnected {
            actions.append(.readParent(step: step))
        }
        watchChildrenIfNeeded(wait)
    }

    /// Requests any watches that are missing. While disconnected, this does nothing, and the watches are requested
    /// after reconnecting.
    mutating func requestMissingWatches() {
        guard isConnected else { return }
        switch phase {
        case .waiting(let wait):
            if !wait.predecessorIsGone { watch(wait.predecessor.string) }
            // A semaphore lists the queue after every change, and that listing also shows whether our znode exists.
            if !policy.isSemaphore { watch(wait.own.name) }
            if let second = wait.secondPredecessor { watch(second.string) }
        case .held(let own, isLost: false):
            // Wait until the touch has completed, so that our own write does not trigger the watch.
            if touch == nil { watch(own.name) }
        default:
            break
        }
    }

    private mutating func watch(_ name: String) {
        guard watches[name] == nil else { return }
        watches[name] = .requested
        actions.append(.watch(name))
    }

    /// Resumes waiting after a reconnect.
    mutating func resume(_ wait: Wait) {
        var wait = wait
        wait.isReadingParent = false
        // List the queue again unless the watches can show which contenders are still ahead.
        guard wait.predecessorIsHead || (wait.secondPredecessor != nil && !wait.predecessorIsGone) else {
            return begin(.list(wait.own))
        }
        transition(to: .waiting(wait))
        requestMissingWatches()
        advance(wait)
    }

    // MARK: Watches

    mutating func watched(_ name: String, _ result: Result<Void, RequestFailure>) {
        guard watches[name] == .requested else { return }
        var result = result
        if injectedBugs.treatsUnreadableNodeAsWatched, case .failure(let failure) = result,
            failure.code == .notAuthorized
        {
            result = .success(())
        }
        switch result {
        case .success:
            watches[name] = .set
            guard case .waiting(let wait) = phase else { return }
            // For a semaphore, list again: the last listing may predate the watch, and no event reports the changes in
            // between.
            policy.isSemaphore ? begin(.list(wait.own)) : advance(wait)
        case .failure(let failure) where failure.code == .noNode:
            watches[name] = nil
            handleDeletion(name)
        case .failure(let failure) where failure.isTransient:
            watches[name] = nil
            attempts += 1
            if isConnected { actions.append(.pause(.backOff(attempt: attempts), step: step)) }
        case .failure(let failure):
            watches[name] = .rejected
            guard case .waiting(let wait) = phase else { return }
            guard name == wait.predecessor.string, failure.code != .notAuthorized else { return advance(wait) }
            exitReason = .failed(failure, operation: "get")
            leave(wait.own)
        }
    }

    mutating func changed(_ name: String, _ kind: WatchEvent.Kind) {
        guard watches[name] == .set else { return }
        watches[name] = nil
        if name == Self.allChildren {
            return handleChildrenChanged()
        }
        switch kind {
        case .deleted: handleDeletion(name)
        case .dataChanged, .created, .childrenChanged, .other:
            if injectedBugs.grantsOnAnyEvent, case .waiting(let wait) = phase, name == wait.predecessor.string {
                return handleDeletion(name)
            }
            if policy.isSemaphore, case .waiting(let wait) = phase { return begin(.list(wait.own)) }
            requestMissingWatches()
        }
    }

    private mutating func handleDeletion(_ name: String) {
        switch phase {
        case .waiting(var wait):
            if name == wait.own.name {
                if !injectedBugs.ignoresOwnNode { begin(.enter) }
            } else if name == wait.predecessor.string {
                wait.predecessorIsGone = true
                advance(wait)
            } else if name == wait.secondPredecessor?.string {
                wait.isReadingParent = true
                transition(to: .waiting(wait))
                actions.append(.readParent(step: step))
            }
        case .verifying(let own), .awaitingRetry(.verify(let own)), .delayed(.verify(let own)):
            if name == own.name { begin(.enter) }
        case .held(let own, let isLost):
            // Ignore the deletion during a downgrade, which replaces our znode with a reader's. The response to the
            // downgrade reports the outcome.
            guard name == own.name, !injectedBugs.ignoresOwnNode, replacement == nil else { return }
            if !isLost { actions.append(.lose(.nodeDeleted)) }
            // If other znodes still have to be deleted, set an exit reason. Without one, the contender would enter the
            // queue again if the session expired first.
            if !pendingDeletes.isEmpty { exitReason = exitReason ?? .released }
            finish()
        default:
            break
        }
    }

    mutating func nodeMissing(_ name: String) {
        switch phase {
        case .waiting(let wait) where wait.own.name == name: handleDeletion(name)
        case .firstWaiter(let own) where own.name == name: begin(.list(own))
        case .verifying(let own) where own.name == name: handleDeletion(name)
        case .held(let own, _) where replacement != nil: nodeMissingDuringDowngrade(name, own)
        case .held(let own, _) where own.name == name: handleDeletion(name)
        default: break
        }
    }

    /// Records a permanent failure to read the parent. The response may belong to an earlier step, because establishing
    /// the failure can take several requests, during which the queue has already been listed.
    mutating func recordParentReadFailure(_ result: Result<ParentData, RequestFailure>) {
        guard case .failure(let failure) = result, !failure.isTransient, failure.code != .noNode else { return }
        parentReadFailure = failure
    }

    mutating func parentRead(_ result: Result<ParentData, RequestFailure>) {
        var lastHead: ContenderName?
        if case .success(let data) = result {
            parentPermits = .some(data.permits)
            // Recording the last head would overwrite the number of permits in a semaphore's parent.
            parentIsOurs = data != .foreign && data.permits == nil
            if case .ours(let head, _) = data { lastHead = head }
        } else {
            recordParentReadFailure(result)
        }
        guard case .waiting(var wait) = phase, wait.isReadingParent, let second = wait.secondPredecessor else { return }
        guard let lastHead, !lastHead.precedes(second) else { return begin(.list(wait.own)) }
        wait.isReadingParent = false
        wait.secondPredecessor = nil
        wait.predecessorIsHead = true
        if !lastHead.precedes(wait.predecessor) { wait.predecessorIsGone = true }
        advance(wait)
    }

    mutating func predecessorYielded(_ name: String) {
        guard case .waiting(var wait) = phase, wait.predecessor.string == name else { return }
        // Only a holder yields, so the predecessor was the head, and it will not hold the lock again.
        wait.predecessorIsHead = true
        wait.predecessorIsGone = true
        advance(wait)
    }

    /// The name of the znode that the contender is waiting for. If that znode's owner uses the same session, it can
    /// hand over the lock before the servers report the deletion.
    var awaited: String? {
        if case .waiting(let wait) = phase, !wait.predecessorIsGone { wait.predecessor.string } else { nil }
    }

    struct HeartbeatNode: Hashable, Sendable {
        var own: OwnNode
        var isHeld: Bool
    }

    /// The znode whose existence the session's heartbeats should check, and whether it holds the lock. This is set for
    /// holders and for contenders that may be granted the lock soon.
    var heartbeatNode: HeartbeatNode? {
        switch phase {
        case .held(let own, isLost: false): HeartbeatNode(own: holdingNode(own), isHeld: true)
        case .verifying(let own): HeartbeatNode(own: own, isHeld: false)
        // Readers are excluded because many of them can be next at the same time. Six writes per session timeout for
        // each of them would be too expensive.
        case .waiting(let wait)
        where wait.predecessorIsHead && policy.isExclusive && watches[wait.own.name] == .set:
            HeartbeatNode(own: wait.own, isHeld: false)
        case .firstWaiter(let own): HeartbeatNode(own: own, isHeld: false)
        default: nil
        }
    }
}

// MARK: - Unreadable predecessors

/// Handles waiting behind a znode whose ACL does not allow this contender to read it.
///
/// ZooKeeper sends watch events for a znode only to clients that may read it. A client that uses `exists` to watch
/// another client's private znode receives no events, not even for its deletion, and newer servers reject the watch.
/// However, any client that may enter the queue may also list it, so the contender sets a child watch on the parent
/// instead.
///
/// A child watch wakes the waiter whenever a contender joins or leaves, so it is used only as a last resort. It is not
/// needed while the second predecessor exists and can be watched, because even the predecessor is still waiting then.
extension QueueMachine {
    /// Returns whether the contender can watch neither its predecessor nor its second predecessor.
    private func hasNoUsableWatch(_ wait: Wait) -> Bool {
        guard watches[wait.predecessor.string] == .rejected else { return false }
        return wait.secondPredecessor.map { watches[$0.string] == .rejected } ?? true
    }

    private mutating func watchChildrenIfNeeded(_ wait: Wait) {
        guard isConnected, hasNoUsableWatch(wait), watches[Self.allChildren] == nil else { return }
        begin(.listAndWatch(wait.own))
    }

    /// Handles a child watch event, which means that a contender has joined or left the queue.
    private mutating func handleChildrenChanged() {
        switch phase {
        case .firstWaiter(let own): begin(.list(own))
        case .waiting(let wait): watchChildrenIfNeeded(wait)
        default: break
        }
    }
}

// MARK: - Granting

/// Grants the lock. Every path to a grant ends in ``grant(_:)``.
extension QueueMachine {
    /// Grants the lock if the predecessor has left and was the only contender ahead.
    private mutating func advance(_ wait: Wait) {
        transition(to: .waiting(wait))
        guard wait.predecessorIsGone, isConnected else { return watchChildrenIfNeeded(wait) }
        guard wait.predecessorIsHead || injectedBugs.grantsOnAnyDeletion else {
            // Either the predecessor stopped waiting, or the watch event for the second predecessor has not arrived
            // yet.
            return wait.isReadingParent ? () : begin(.list(wait.own))
        }
        if injectedBugs.ignoresOwnNode { return grant(wait.own) }
        switch watches[wait.own.name] {
        case .set: grant(wait.own)
        case .requested: break
        case .rejected, nil: begin(.list(wait.own))
        }
    }

    /// Grants the lock, or first verifies the session if too little of its lease remains. Call this only when the lock
    /// is free for this contender.
    mutating func grant(_ own: OwnNode) {
        guard leaseIsValid else { return begin(.verify(own)) }
        transition(to: .held(own, isLost: false))
        actions.append(.grant(own))
        notifyOfRevocation(own)
        requestMissingWatches()
    }

    /// Handles the result of the quorum write, and grants the lock if the write made the lease valid.
    mutating func verified(_ result: Result<Void, RequestFailure>) {
        guard case .verifying(let own) = phase else { return }
        switch result {
        case .success where leaseIsValid:
            grant(own)
        case .success:
            transition(to: .delayed(.verify(own)))
            pause(.untilNextQuorumWrite)
        case .failure(let failure) where failure.code == .noNode:
            begin(.enter)
        case .failure(let failure) where failure.isTransient || failure.outcomeIsUnknown:
            retryLater(.verify(own))
        case .failure(let failure):
            exitReason = .failed(failure, operation: "check")
            leave(own)
        }
    }
}

// MARK: - Sharing and downgrading

/// Handles shared ownership: notifying the next waiter that permits were granted, and downgrading a writer to a reader.
///
/// Each waiter of a semaphore watches its predecessor, except for the first waiter, which watches all holders. When the
/// first waiter is granted its permits, its successor still believes that it is waiting, and therefore does not watch
/// the holders. To wake the successor, a contender that is granted permits *touches* its znode by writing to it. The
/// write is sent after the grant, so it does not delay the grant.
///
/// A waiter sets its watch before it lists the queue. If the listing shows that the predecessor is still waiting, the
/// touch has not happened yet, and the watch will report it.
extension QueueMachine {
    enum TouchState: Hashable, Sendable {
        case due, inFlight
    }

    struct Replacement: Hashable, Sendable {
        var name: String
        var isInFlight: Bool
        /// Whether a heartbeat found the writer's znode missing, in which case the lease depends on the reader's znode.
        var writerIsMissing = false
    }

    mutating func touchIfDue() {
        guard touch == .due, isConnected else { return }
        switch phase {
        case .held(let own, _), .verifying(let own), .awaitingRetry(.verify(let own)), .delayed(.verify(let own)):
            touch = .inFlight
            actions.append(.touch(own.name))
        default:
            break
        }
    }

    mutating func touched(_ name: String, _ result: Result<Void, RequestFailure>) {
        guard touch == .inFlight else { return }
        switch result {
        case .success:
            touch = nil
        case .failure(let failure) where failure.isTransient || failure.outcomeIsUnknown || failure.code == .badVersion:
            touch = .due
            attempts += 1
            if isConnected { actions.append(.pause(.backOff(attempt: attempts), step: step)) }
            return
        case .failure(let failure):
            touch = nil
            // If the znode no longer exists, its deletion has already woken the successor.
            if failure.code != .noNode { actions.append(.reportTouchFailure(name, failure)) }
        }
        requestMissingWatches()
    }

    // MARK: Downgrade

    /// Replaces the writer's znode with a reader's znode that has the same sequence number, as Curator does. The reader
    /// therefore stays ahead of all waiters.
    ///
    /// Both changes happen in one transaction, so no other client ever sees the position empty. Contenders that wait
    /// for the writer list the queue again when its znode is deleted.
    mutating func downgrade() {
        guard case .held(let own, isLost: false) = phase, policy.claim == .write, replacement == nil,
            let name = ContenderName(own.name)?.downgraded
        else {
            return actions.append(.notifyDowngrade(.failure(RequestFailure(.invalidArgument))))
        }
        replacement = Replacement(name: name, isInFlight: false)
        replaceIfDue()
    }

    mutating func replaceIfDue() {
        guard let name = replacement?.name, replacement?.isInFlight == false, isConnected,
            case .held(let own, _) = phase
        else { return }
        replacement?.isInFlight = true
        actions.append(.replace(own.name, with: name))
    }

    mutating func replaced(_ name: String, _ result: Result<Void, RequestFailure>) {
        guard replacement?.name == name, case .held(let own, let isLost) = phase else { return }
        switch result {
        case .success:
            replaced(own, by: name, isLost)
        case .failure(let failure) where failure.code == .nodeExists:
            // An earlier attempt succeeded but its response was lost. No other contender can have this name.
            replaced(own, by: name, isLost)
        case .failure(let failure) where failure.isTransient || failure.outcomeIsUnknown:
            replacement?.isInFlight = false
            attempts += 1
            if isConnected { actions.append(.pause(.backOff(attempt: attempts), step: step)) }
        case .failure(let failure):
            dropReplacement(failure)
            // The writer's znode may have been deleted, so set its watch again to find out.
            watches[own.name] = nil
            requestMissingWatches()
        }
    }

    private mutating func replaced(_ own: OwnNode, by name: String, _ isLost: Bool) {
        // A downgrade continues the same grant, so the fencing token does not change.
        let reader = OwnNode(name: name, czxid: own.czxid)
        replacement = nil
        policy.claim = .read
        watches[own.name] = nil
        transition(to: .held(reader, isLost: isLost))
        actions.append(.notifyDowngrade(.success(reader)))
        requestMissingWatches()
    }

    /// Handles a heartbeat that found a znode missing while the outcome of the downgrade is still unknown.
    private mutating func nodeMissingDuringDowngrade(_ name: String, _ own: OwnNode) {
        if name == own.name {
            replacement?.writerIsMissing = true
        } else if name == replacement?.name {
            leaseEnded(.nodeDeleted)
        }
    }

    /// Returns the znode that the holder's lease depends on.
    private func holdingNode(_ own: OwnNode) -> OwnNode {
        guard let replacement, replacement.writerIsMissing else { return own }
        return OwnNode(name: replacement.name, czxid: own.czxid)
    }

    /// Abandons the downgrade, if there is one, and reports the failure.
    private mutating func dropReplacement(_ failure: RequestFailure) {
        guard replacement != nil else { return }
        replacement = nil
        actions.append(.notifyDowngrade(.failure(failure)))
    }
}

// MARK: - Revocation requests

/// Handles requests to release the lock.
///
/// A revocation request is stored in the data of the contender's znode. The data is read whenever the watch on the
/// znode is set: initially, after each change and after each reconnect. No request is therefore missed. Each request is
/// reported only once, even if it is read several times.
extension QueueMachine {
    struct Revocation: Hashable, Sendable {
        var node: String
        var request: RevocationRequest
    }

    mutating func revocationRequested(_ node: String, _ request: RevocationRequest) {
        let received = Revocation(node: node, request: request)
        guard revocation != received else { return }
        revocation = received
        if case .held(let own, isLost: false) = phase { notifyOfRevocation(own) }
    }

    /// Notifies the holder of the revocation request, if there is one. A waiter is notified when it is granted the
    /// lock.
    private mutating func notifyOfRevocation(_ own: OwnNode) {
        guard let revocation, revocation.node == own.name else { return }
        actions.append(.notifyRevocation(revocation.request))
    }
}

// MARK: - Losing the lock

/// Handles the loss of the lock, or of a position in the queue, when the session or its lease ends.
///
/// A session's lease is the period during which the session is known to be alive. During a long disconnection, the
/// lease expires before the session does, and the holder is notified at that point.
extension QueueMachine {
    mutating func leaseEnded(_ reason: LossReason) {
        guard case .held(let own, isLost: false) = phase else { return }
        transition(to: .held(own, isLost: true))
        actions.append(.lose(reason))
        // Fail a pending downgrade now, because its response may arrive late or never.
        if replacement != nil { actions.append(.notifyDowngrade(.failure(RequestFailure(.noNode)))) }
    }

    mutating func sessionEnded(_ code: ZooKeeperError.Code) {
        isConnected = false
        pendingDeletes = [:]
        watches = Watches()
        hasWaited = false
        touch = nil
        switch phase {
        case .ended:
            return
        case .betweenSessions where code == .sessionExpired:
            return
        case .held(_, let isLost):
            if !isLost { actions.append(.lose(LossReason(code))) }
            dropReplacement(RequestFailure(code))
            finish()
        case _ where exitReason != nil:
            finish()
        // If the contender was already queued, the session worked until an additional credential was rejected. The
        // client drops that credential in its next session, so the contender can enter again.
        case _ where code == .sessionExpired || code == .authenticationFailed && phase.isQueued:
            transition(to: .betweenSessions)
            actions.append(.awaitSession)
        default:
            exitReason = .failed(RequestFailure(code), operation: "acquire")
            finish()
        }
    }
}

// MARK: - Leaving the queue

/// Handles leaving the queue. The contender deletes only its own znodes, and retries until they are deleted or the
/// session ends.
extension QueueMachine {
    mutating func giveUp(_ reason: ExitReason) {
        guard exitReason == nil else { return }
        switch phase {
        case .held, .leaving, .ended:
            return
        case .firstWaiter(let own), .verifying(let own), .awaitingRetry(.list(let own)),
            .awaitingRetry(.listAndWatch(let own)), .awaitingRetry(.verify(let own)), .delayed(.verify(let own)):
            exitReason = reason
            leave(own)
        case .listing(let own):
            exitReason = reason
            refreshPosition()
            leave(own)
        case .waiting(let wait):
            exitReason = reason
            refreshPosition()
            leave(wait.own, recording: injectedBugs.recordsWaiterAsLastHead)
        case .idle, .betweenSessions, .creatingParents, .awaitingRetry(.enter), .awaitingRetry(.createParents),
            .delayed:
            exitReason = reason
            finish()
        case .entering, .recovering, .adopting, .awaitingRetry(.recover), .awaitingRetry(.adopt):
            // A znode may exist, but that is not known until the response arrives.
            exitReason = reason
            if !isConnected { reportExit() }
        }
    }

    mutating func release() {
        guard case .held(let own, let isLost) = phase else { return }
        exitReason = .released
        guard !isLost else { return leave(own) }
        // A holder that shares the lock is not necessarily the head, so its release says nothing about the contenders
        // ahead of it. During a downgrade, the reader's znode may already exist, and the next contender must wait for
        // it.
        if policy.isExclusive, replacement == nil { actions.append(.yield(own)) }
        // A holder that never waited need not record itself, because its successor saw it at the head in its own
        // listing.
        leave(own, recording: policy.isExclusive && hasWaited && parentIsOurs == true)
    }

    mutating func leave(_ own: OwnNode, recording: Bool = false) {
        transition(to: .leaving)
        touch = nil
        if injectedBugs.skipsCleanup, exitReason != .released { return finish() }
        remove(own.name, recording: recording)
        // Delete the reader's znode after the writer's. Once the writer's znode is deleted, a pending downgrade
        // transaction fails and can no longer create the reader's.
        if let name = replacement?.name { remove(name) }
        dropReplacement(RequestFailure(.noNode))
        if !isConnected { reportExit() }
    }

    /// Lists the queue one last time, so that a caller that timed out learns how many contenders were still ahead.
    mutating func refreshPosition() {
        if exitReason == .timedOut { actions.append(.list(step: Self.refreshPositionStep)) }
    }

    /// Handles the listing that was sent together with the delete request.
    mutating func positionRefreshed(_ result: Result<QueueListing, RequestFailure>) {
        guard case .leaving = phase, !hasReportedExit, case .success(let queue) = result,
            let own = pendingDeletes.keys.first
        else {
            return
        }
        lastKnownPosition =
            QueueView(queue, own: ContenderName(own), uuid: nil, policy: policy, injectedBugs: injectedBugs)?.summary
            ?? lastKnownPosition
    }

    // MARK: Deleting znodes

    mutating func remove(_ name: String, recording: Bool = false) {
        pendingDeletes[name] = PendingDelete(isInFlight: true, recording: recording)
        actions.append(.delete(name, recording: recording))
    }

    mutating func retryPendingDeletes() {
        for name in pendingDeletes.keys.sorted() where pendingDeletes[name]?.isInFlight == false { remove(name) }
    }

    mutating func deleted(_ name: String, _ result: Result<Void, RequestFailure>) {
        guard let index = pendingDeletes.index(forKey: name) else { return }
        let removal = pendingDeletes.values[index]
        switch result {
        case .success:
            pendingDeletes.remove(at: index)
        case .failure(let failure) where failure.code == .noNode:
            // A retry also returns `noNode` if the first request succeeded but its response was lost.
            pendingDeletes[name] = nil
        case .failure(let failure) where failure.isTransient || failure.outcomeIsUnknown:
            pendingDeletes[name]?.isInFlight = false
            attempts += 1
            actions.append(.pause(.backOff(attempt: attempts), step: step))
        case .failure where removal.recording:
            // The contender has no permission to write to the parent, so delete the znode without recording the last
            // head.
            remove(name)
        case .failure(let failure):
            pendingDeletes[name] = nil
            actions.append(.reportOrphan(name, failure))
        }
        finishIfClean()
    }

    mutating func finishIfClean() {
        if case .leaving = phase, pendingDeletes.isEmpty { finish() }
    }

    // MARK: End

    mutating func finish() {
        reportExit()
        guard pendingDeletes.isEmpty else { return transition(to: .leaving) }
        transition(to: .ended)
        actions.append(.end)
    }

    mutating func reportExit() {
        guard let reason = exitReason, !hasReportedExit else { return }
        hasReportedExit = true
        actions.append(.reportExit(reason, lastKnownPosition))
    }
}
