import ZooKeeper

// MARK: - Entering the queue

extension QueueMachine {
    mutating func enter(_ uuid: String, _ isConnected: Bool, _ isVacant: Bool) {
        switch phase {
        case .idle, .betweenSessions: break
        // The contender was given up before there was a session.
        case .ended: return actions.append(.end)
        default: return
        }
        guard departure == nil else { return finish() }
        self.uuid = uuid
        mayHaveTwoNodes = false
        self.isConnected = isConnected
        // The parent of a semaphore has to be read in any case.
        self.isVacant = isVacant && !policy.isCounted
        begin(.enter)
    }

    mutating func placed(
        _ own: Own, _ uuid: String, _ isConnected: Bool, _ listed: Result<QueueListing, RequestFailure>
    ) {
        guard case .idle = phase else { return }
        self.uuid = uuid
        self.isConnected = isConnected
        // It is not known here whether there is a second node, so the listing is checked for one.
        mayHaveTwoNodes = true
        judge(own, listed)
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
        judgeEntry()
    }

    /// Returns the listing that follows from the answer to the creation; `nil` if the queue has to be listed after all.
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
            judgeEntry()
        case .listing(let own):
            judge(own, result)
        case .recovering(let passed, _, let isSecondLook):
            become(.recovering(passed: passed, listed: result, isSecondLook: isSecondLook))
            judgeRecovery()
        default:
            break
        }
    }

    /// Continues when both answers are there: that to the creation, and that to the listing which was sent right after
    /// it.
    private mutating func judgeEntry() {
        guard case .entering(let created?, let listed?) = phase else { return }
        switch created {
        case .success(let own):
            parentAttempts = 0
            guard departure == nil else {
                if case .success(let queue) = listed {
                    let ownName = ContenderName(own.name)
                    lastLook = QueueView(queue, own: ownName, uuid: nil, policy: policy, rules: rules)?.summary
                }
                return leave(own)
            }
            judge(own, listed)
        case .failure(let failure) where failure.outcomeIsUnknown && rules.usesNewUUIDOnRetry:
            uuid = uuid.dropLast() + (uuid.last == "0" ? "1" : "0")
            begin(.enter)
        case .failure(let failure) where failure.outcomeIsUnknown:
            mayHaveTwoNodes = true
            begin(.recover(isSecondLook: false))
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

    /// Evaluates a listing that was made while the own node was in the queue.
    private mutating func judge(_ own: Own, _ listed: Result<QueueListing, RequestFailure>) {
        if case .asked = watches[Self.allChildren] {
            if case .success = listed { watches[Self.allChildren] = .set } else { watches[Self.allChildren] = nil }
        }
        switch listed {
        case .success(let queue):
            attempts = 0
            decide(own, queue)
        case .failure(let failure) where failure.code == .noNode:
            // The node was removed, and so was its parent. The contender starts again at the end of the queue.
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
            // From now on, ZooKeeper 3.8 gives this number to everybody, so nobody can tell who came first.
            let detail =
                "2^31 - 1 contenders have entered here: once the queue is empty, delete the lock's path to start again"
            departure = .failed(RequestFailure(.sequenceExhausted, detail: detail), operation: "create")
            return leave(own)
        }
        if let permits = policy.permits {
            guard let found = parentPermits else {
                guard let refusal = parentRefusal else { return retryLater(.list(own)) }
                departure = .failed(refusal, operation: "get")
                return leave(own)
            }
            guard found == permits else {
                departure = .disagrees(found: found)
                return leave(own)
            }
        }
        let siblings = mayHaveTwoNodes || rules.adoptsNodesOfOldSessions ? uuid : nil
        guard let view = QueueView(queue, own: ownName, uuid: siblings, policy: policy, rules: rules) else {
            // Somebody removed the node, and others that were behind it have taken its place.
            return begin(.enter)
        }
        lastLook = view.summary
        let hasNobodyAhead = view.ahead == 0 || rules.takesHoldersForFirst && view.opening == .now
        if hasNobodyAhead, !policy.isCounted { firstNode = ownName }
        if isPlaced, view.earlierSibling != nil || !view.laterSiblings.isEmpty { return displace() }
        if let earlier = view.earlierSibling {
            // The first attempt has created a node after all, and that node has the better place.
            remove(own.name)
            return begin(.adopt(name: earlier.string, queue: queue))
        }
        for sibling in view.laterSiblings { remove(sibling.string) }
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
        if let deadEnd = view.deadEnd {
            // Whoever is in the way may have a short timeout, or none at all.
            deadEnds += 1
            guard deadEnds > Self.maximumDeadEnds else { return retryLater(.list(own)) }
            departure = .neverGranted(deadEnd)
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
    /// Whether the same request may be made again, in the same session or in the next one. An answer may tell of the
    /// end of the session before the session itself does, so the codes for that are included.
    var isTransient: Bool {
        switch code {
        case let code where code.isPassing: true
        case .sessionExpired, .authenticationFailed, .notZooKeeper, .closed: true
        default: false
        }
    }
}

// MARK: - Recovering from a lost response

/// Finding out whether there is a node, after the answer to its creation was lost.
///
/// A write that a quorum agrees to comes first, so that nothing older can still be executed. A listing follows it. A
/// node that is found there is adopted if it belongs to this session. If there is none, it is created again with the
/// same UUID.
extension QueueMachine {
    mutating func flushed(_ result: Result<Void, RequestFailure>) {
        guard case .recovering(_, let listed, let isSecondLook) = phase else { return }
        become(.recovering(passed: result, listed: listed, isSecondLook: isSecondLook))
        judgeRecovery()
    }

    private mutating func judgeRecovery() {
        guard case .recovering(let passed?, let listed?, let isSecondLook) = phase else { return }
        // An error is an answer too, since a quorum has agreed to it like to any other write.
        if case .failure(let failure) = passed, failure.isTransient {
            return retryLater(.recover(isSecondLook: isSecondLook))
        }
        switch listed {
        case .success(let queue): judgeRecovery(ours(queue), queue, isSecondLook)
        case .failure(let failure) where failure.code == .noNode: judgeRecovery([], [], isSecondLook)
        case .failure(let failure) where failure.isTransient: retryLater(.recover(isSecondLook: isSecondLook))
        case .failure(let failure):
            actions.append(.leaveBehind(ContenderName.prefix(uuid: uuid), failure))
            departure = departure ?? .failed(failure, operation: "children")
            finish()
        }
    }

    private func ours(_ queue: QueueListing) -> [ContenderName] {
        queue.contenders(of: uuid).sorted { $0.precedes($1) }
    }

    private mutating func judgeRecovery(_ found: [ContenderName], _ queue: QueueListing, _ isSecondLook: Bool) {
        attempts = 0
        guard departure == nil else {
            for node in found { remove(node.string) }
            if found.isEmpty && !isSecondLook {
                become(.resting(.recover(isSecondLook: true)))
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
            // A node of an earlier session is about to vanish, and must not be taken for the contender's own. No such
            // node should have this name in the first place.
            departure =
                departure
                ?? .failed(
                    RequestFailure(.internalInconsistency, detail: "\(name) belongs to another session"),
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
