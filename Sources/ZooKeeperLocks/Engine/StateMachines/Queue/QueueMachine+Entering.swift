import ZooKeeper

// MARK: - Entering the queue

extension QueueMachine {
    mutating func enter(_ uuid: String, _ isConnected: Bool, _ expectsEmptyQueue: Bool) {
        switch phase {
        case .idle, .betweenSessions: break
        // The caller stopped waiting before a session was available.
        case .ended: return actions.append(.end)
        default: return
        }
        guard departure == nil else { return finish() }
        self.uuid = uuid
        mayHaveTwoNodes = false
        self.isConnected = isConnected
        // A semaphore must read its parent anyway, so it does not use the fast path.
        self.isVacant = expectsEmptyQueue && !policy.isCounted
        begin(.enter)
    }

    mutating func placed(
        _ own: Own, _ uuid: String, _ isConnected: Bool, _ listed: Result<QueueListing, RequestFailure>
    ) {
        guard case .idle = phase else { return }
        self.uuid = uuid
        self.isConnected = isConnected
        // The caller does not say whether a duplicate znode exists, so check the listing for one.
        mayHaveTwoNodes = true
        handleListing(own, listed)
    }

    mutating func displace() {
        become(.ended)
        actions.append(.displaced)
    }

    mutating func created(_ result: Result<Own, RequestFailure>, _ isFirst: Bool) {
        guard case .entering(_, let listed) = phase else { return }
        if isVacant, departure != nil, case .success(let own) = result {
            lookOnceMore()
            return leave(own)
        }
        become(.entering(created: result, listed: isVacant ? listing(after: result, isFirst) : listed))
        handleCreateResult()
    }

    /// Returns the listing that the create response implies. If it implies none, this requests a real listing and
    /// returns `nil`.
    private mutating func listing(
        after created: Result<Own, RequestFailure>, _ isFirst: Bool
    ) -> Result<QueueListing, RequestFailure>? {
        isVacant = false
        switch created {
        case .success(let own) where isFirst: return .success([own.name])
        case .failure(let failure): return .failure(failure)
        case .success:
            list()
            return nil
        }
    }

    mutating func listed(_ result: Result<QueueListing, RequestFailure>) {
        switch phase {
        case .entering(let created, _):
            become(.entering(created: created, listed: result))
            handleCreateResult()
        case .listing(let own):
            handleListing(own, result)
        case .recovering(let flushed, _, let isSecondCheck):
            become(.recovering(flushed: flushed, listed: result, isSecondCheck: isSecondCheck))
            handleRecoveryResult()
        default:
            break
        }
    }

    /// Continues once both the create request and the listing sent right after it have completed.
    private mutating func handleCreateResult() {
        guard case .entering(let created?, let listed?) = phase else { return }
        switch created {
        case .success(let own):
            parentAttempts = 0
            guard departure == nil else {
                if case .success(let queue) = listed {
                    let ownName = ContenderName(own.name)
                    lastLook = QueueView(queue, own: ownName, uuid: nil, policy: policy, injectedBugs: rules)?.summary
                }
                return leave(own)
            }
            handleListing(own, listed)
        case .failure(let failure) where failure.outcomeIsUnknown && rules.usesNewUUIDOnRetry:
            uuid = uuid.dropLast() + (uuid.last == "0" ? "1" : "0")
            begin(.enter)
        case .failure(let failure) where failure.outcomeIsUnknown:
            mayHaveTwoNodes = true
            begin(.recover(isSecondCheck: false))
        case .failure where departure != nil:
            finish()
        case .failure(let failure) where failure.code == .noNode:
            parentAttempts < Self.maximumParentAttempts ? begin(.makeParents) : fail(failure, "create")
        case .failure(let failure) where failure.isTransient:
            retryLater(.enter)
        case .failure(let failure):
            fail(failure, "create")
        }
    }

    mutating func parentsMade(_ result: Result<Void, RequestFailure>) {
        guard case .makingParents = phase else { return }
        switch result {
        case .success:
            parentAttempts += 1
            begin(.enter)
        case .failure(let failure) where failure.isTransient || failure.outcomeIsUnknown: retryLater(.makeParents)
        case .failure(let failure): fail(failure, "create")
        }
    }

    /// Handles the result of a listing that was requested after the contender's znode was created.
    private mutating func handleListing(_ own: Own, _ listed: Result<QueueListing, RequestFailure>) {
        if case .asked = watches[Self.allChildren] {
            if case .success = listed { watches[Self.allChildren] = .set } else { watches[Self.allChildren] = nil }
        }
        switch listed {
        case .success(let queue):
            attempts = 0
            decide(own, queue)
        case .failure(let failure) where failure.code == .noNode:
            // The parent has been deleted, and therefore so has our znode. Start again at the end of the queue.
            begin(.enter)
        case .failure(let failure) where failure.isTransient:
            retryLater(.list(own))
        case .failure(let failure):
            departure = .failed(failure, operation: "children")
            leave(own)
        }
    }

    private mutating func decide(_ own: Own, _ queue: QueueListing) {
        let ownName = ContenderName(own.name)
        guard ownName?.sequence != .last else {
            // ZooKeeper 3.8 gives this sequence number to every later znode as well, so the order of arrival is
            // unknown.
            let detail =
                "the lock's path has used all 2^31 - 1 sequence numbers; delete it when the queue is empty to reset them"
            departure = .failed(RequestFailure(.sequenceExhausted, detail: detail), operation: "create")
            return leave(own)
        }
        if let permits = policy.permits {
            guard let found = parentPermits else {
                guard let failure = parentRefusal else { return retryLater(.list(own)) }
                departure = .failed(failure, operation: "get")
                return leave(own)
            }
            guard found == permits else {
                departure = .disagrees(found: found)
                return leave(own)
            }
        }
        let duplicateUUID = mayHaveTwoNodes || rules.adoptsNodesOfOldSessions ? uuid : nil
        guard let view = QueueView(queue, own: ownName, uuid: duplicateUUID, policy: policy, injectedBugs: rules) else {
            // Another client deleted our znode, and the contenders behind it have moved up.
            return begin(.enter)
        }
        lastLook = view.summary
        let isFirst = view.ahead == 0 || rules.takesHoldersForFirst && view.opening == .now
        if isFirst, !policy.isCounted { firstNode = ownName }
        if isPlaced, view.earlierSibling != nil || !view.laterSiblings.isEmpty { return displace() }
        if let earlier = view.earlierSibling {
            // The first create request succeeded after all, and its znode is further ahead in the queue.
            remove(own.name)
            return begin(.adopt(name: earlier.string, queue: queue))
        }
        for duplicate in view.laterSiblings { remove(duplicate.string) }
        actions.append(.tellPosition(own, view))
        if case .now = view.opening {
            if policy.isCounted, view.hasFollowers, !rules.forgetsPoke { poke = .due }
            grant(own)
            return pokeIfDue()
        }
        guard !onlyIfAvailable else {
            departure = .unavailable
            return leave(own)
        }
        if let reason = view.deadEnd {
            // Retry a few times, because the blocking contender may have a short timeout or may not wait at all.
            deadEnds += 1
            guard deadEnds > Self.maximumDeadEnds else { return retryLater(.list(own)) }
            departure = .neverGranted(reason)
            return leave(own)
        }
        deadEnds = 0
        wait(own, view)
    }

    private mutating func fail(_ failure: RequestFailure, _ operation: String) {
        departure = .failed(failure, operation: operation)
        finish()
    }
}

extension RequestFailure {
    /// Whether the request may be retried, in this session or the next. This includes the codes for an ended session,
    /// because a response can report the end before the session notifies its observers.
    var isTransient: Bool {
        switch code {
        case let code where code.isPassing: true
        case .sessionExpired, .authenticationFailed, .notZooKeeper, .closed: true
        default: false
        }
    }
}

// MARK: - Recovering from a lost response

/// Determines whether the contender's znode exists after the response to its create request was lost.
///
/// The contender first sends a quorum write, after which no earlier request can still be executed, and then lists the
/// queue. If the listing contains its znode and the current session owns that znode, the contender adopts it. If the
/// listing does not contain the znode, the contender creates it again with the same UUID.
extension QueueMachine {
    mutating func flushed(_ result: Result<Void, RequestFailure>) {
        guard case .recovering(_, let listed, let isSecondCheck) = phase else { return }
        become(.recovering(flushed: result, listed: listed, isSecondCheck: isSecondCheck))
        handleRecoveryResult()
    }

    private mutating func handleRecoveryResult() {
        guard case .recovering(let flushed?, let listed?, let isSecondCheck) = phase else { return }
        // A permanent error also completes the flush, because a quorum agrees on it as on any other write.
        if case .failure(let failure) = flushed, failure.isTransient {
            return retryLater(.recover(isSecondCheck: isSecondCheck))
        }
        switch listed {
        case .success(let queue): handleRecoveryResult(ownNodes(in: queue), queue, isSecondCheck)
        case .failure(let failure) where failure.code == .noNode: handleRecoveryResult([], [], isSecondCheck)
        case .failure(let failure) where failure.isTransient: retryLater(.recover(isSecondCheck: isSecondCheck))
        case .failure(let failure):
            actions.append(.leaveBehind(ContenderName.prefix(uuid: uuid), failure))
            departure = departure ?? .failed(failure, operation: "children")
            finish()
        }
    }

    private func ownNodes(in queue: QueueListing) -> [ContenderName] {
        queue.contenders(of: uuid).sorted { $0.precedes($1) }
    }

    private mutating func handleRecoveryResult(_ found: [ContenderName], _ queue: QueueListing, _ isSecondCheck: Bool) {
        attempts = 0
        guard departure == nil else {
            for node in found { remove(node.string) }
            if found.isEmpty && !isSecondCheck {
                become(.resting(.recover(isSecondCheck: true)))
                return pause(.untilStragglersAreGone)
            }
            become(.leaving)
            return finishIfClean()
        }
        if let first = found.first {
            begin(.adopt(name: first.string, queue: queue))
        } else {
            begin(.enter)
        }
    }

    mutating func nodeRead(_ result: Result<(czxid: Int64, isOurs: Bool), RequestFailure>) {
        guard case .adopting(let name, let queue) = phase else { return }
        switch result {
        case .success((_, isOurs: false)) where !rules.adoptsNodesOfOldSessions:
            // A znode from an earlier session is about to be deleted and must not be adopted. This should never happen,
            // because each session uses a new UUID.
            departure =
                departure
                ?? .failed(
                    RequestFailure(.internalInconsistency, detail: "znode \(name) belongs to another session"),
                    operation: "exists")
            finish()
        case .success((let czxid, _)):
            let own = Own(name: name, czxid: czxid)
            departure == nil ? decide(own, queue) : leave(own)
        case .failure(let failure) where failure.isTransient || failure.outcomeIsUnknown:
            retryLater(.adopt(name: name, queue: queue))
        case .failure(let failure) where failure.code == .noNode:
            departure == nil ? begin(.enter) : finish()
        case .failure(let failure):
            departure = departure ?? .failed(failure, operation: "get")
            remove(name)
            become(.leaving)
            finishIfClean()
        }
    }
}
