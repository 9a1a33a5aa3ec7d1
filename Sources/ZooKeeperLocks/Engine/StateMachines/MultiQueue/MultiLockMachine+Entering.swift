import ZooKeeper

// MARK: - Entering the queues

/// Handles entering all queues, and recovering when the response to the entry transaction is lost.
extension MultiLockMachine {
    mutating func enter(_ uuid: String, _ isConnected: Bool, _ expectsEmptyQueue: Bool) {
        switch phase {
        case .idle, .betweenSessions: break
        // The caller stopped waiting before a session was available.
        case .ended: return actions.append(.end)
        default: return
        }
        guard exitReason == nil else { return finish() }
        self.uuid = uuid
        self.isConnected = isConnected
        self.expectsEmptyQueue = expectsEmptyQueue
        begin(.enter)
    }

    mutating func created(_ result: Result<Entered, RequestFailure>, _ isFirst: Bool) {
        guard case .entering(_, var listings) = phase else { return }
        if expectsEmptyQueue { complete(&listings, after: result, isFirst) }
        transition(to: .entering(created: result, listings))
        handleCreateResult()
    }

    /// Fills in the listings of an entry that expected empty queues, and so requested none. If the contender is first,
    /// each listing has only its znode, and if the entry failed, that failure stands in for them. Otherwise this
    /// requests real listings.
    private mutating func complete(
        _ listings: inout Listings, after created: Result<Entered, RequestFailure>, _ isFirst: Bool
    ) {
        expectsEmptyQueue = false
        switch created {
        case .success(let entered) where isFirst: listings.listed = .init(entered.names.map { .success([$0]) })
        case .failure(let failure): listings.listed = .init(Array(repeating: .failure(failure), count: count))
        case .success: actions.append(.list(step: step))
        }
    }

    /// Records a response in the listings of the current phase, which continues if it has all of its responses.
    mutating func updateListings(_ update: (inout Listings) -> Void) {
        guard var taken = takeListings() else { return }
        update(&taken.listings)
        transition(to: taken.phase(taken.listings))
        switch phase {
        case .entering: handleCreateResult()
        case .recovering: handleRecoveryResult()
        // The only other phase with listings is `awaitingRenewal`, in which the session has held the entry back because
        // a client is replacing one of the paths.
        default: retryAfterClosedGate(taken.listings)
        }
    }

    private mutating func handleCreateResult() {
        guard case .entering(let created?, let listings) = phase, listings.all != nil else { return }
        switch created {
        case .success(let entered) where entered.names.count != count:
            fail(.unexpectedReply, "commit")
        case .success(let entered):
            handleEntered(entered, listings)
        case .failure(let failure) where failure.outcomeIsUnknown:
            isCreateUnresolved = true
            begin(.recover)
        case .failure where exitReason != nil:
            finish()
        case .failure(let failure) where failure.code == .noNode:
            // The transaction reports only the first missing parent, so create all of them.
            if policy.createsPathAgain(after: parentAttempts) { begin(.createParents) } else { fail(failure, "create") }
        case .failure(.wrongPrediction):
            // The next entry does not depend on whether the paths exist, so it needs no back-off.
            begin(.enter)
        case .failure(let failure) where failure.isTransient:
            retryLater(.enter)
        case .failure(let failure):
            fail(failure, "create")
        }
    }

    mutating func parentCreated(_ queue: Int, _ result: Result<Void, RequestFailure>) {
        guard var responses = takeCreatedParents() else { return }
        responses.record(result, for: queue)
        transition(to: .creatingParents(responses))
        guard let all = responses.all else { return }
        let failed = all.enumerated().compactMap { queue, result -> (queue: Int, failure: RequestFailure)? in
            if case .failure(let failure) = result { (queue, failure) } else { nil }
        }
        if let (queue, failure) = failed.first(where: { !$0.failure.isTransient && !$0.failure.outcomeIsUnknown }) {
            exitQueue = queue
            fail(failure, "create")
        } else if failed.isEmpty {
            parentAttempts += 1
            begin(.enter)
        } else {
            retryLater(.createParents)
        }
    }

    /// Continues once the contender has a znode in every queue, first reading the transaction ID if it is not known.
    private mutating func handleEntered(_ entered: Entered, _ listings: Listings) {
        enteredNames = entered.names
        guard exitReason == nil else { return leave(nodes(named: entered.names)) }
        if let czxid = entered.czxid { return checkLayoutAndWait(entered.names, listings, czxid: czxid) }
        step += 1
        transition(to: .readingCzxid(names: entered.names, listings))
        actions.append(.readCzxid(Node(queue: 0, name: entered.names[0]), step: step))
    }

    mutating func czxidRead(_ result: Result<(czxid: Int64, isOurs: Bool), RequestFailure>) {
        guard case .readingCzxid(let names, let listings) = phase else { return }
        switch result {
        case .success((let czxid, isOurs: true)):
            checkLayoutAndWait(names, listings, czxid: czxid)
        case .success:
            fail(
                .foreignNode(names[0]),
                "exists",
                leaving: names)
        case .failure(let failure) where failure.mayBeRetried:
            // Recover with new listings, because those from the lost connection may be out of date.
            retryLater(.recover)
        case .failure(let failure) where failure.code == .noNode:
            begin(.recover)
        case .failure(let failure):
            fail(failure, "exists", leaving: names)
        }
    }

    /// Starts waiting if the stored layout of the stripes is the expected one. Both are `nil` for locks that are not
    /// stripes.
    private mutating func checkLayoutAndWait(_ names: [String], _ listings: Listings, czxid: Int64) {
        guard let listed = listings.all, case .some(let found) = listings.layout else { return }
        switch found {
        case .success(let stored) where stored == layout: startWaiting(names, listed, czxid: czxid)
        case .success(let other):
            exitReason = layout.map { .stripeLayoutMismatch(expected: $0, found: other) }
            leave(nodes(named: names))
        case .failure(let failure) where failure.isTransient: retryLater(.recover)
        case .failure(let failure) where failure.code == .noNode: begin(.recover)
        case .failure(let failure): fail(failure, "get", leaving: names)
        }
    }

    func nodes(named names: [String]) -> [Node] {
        names.enumerated().map { Node(queue: $0, name: $1) }
    }

    mutating func fail(_ failure: RequestFailure, _ operation: String, leaving names: [String] = []) {
        exitReason = .failed(failure, operation: operation)
        exitQueue = exitQueue ?? failure.failedOperation
        if names.isEmpty { finish() } else { leave(nodes(named: names)) }
    }

    // MARK: Recovering from a lost response

    mutating func flushed(_ result: Result<Void, RequestFailure>) {
        guard case .recovering(_, let listings) = phase else { return }
        transition(to: .recovering(flushed: result, listings))
        handleRecoveryResult()
    }

    /// Finds the entry's znodes once the listings and the *flush*, a quorum write sent before them, have completed.
    private mutating func handleRecoveryResult() {
        guard case .recovering(let flushed?, let listings) = phase, let listed = listings.all else {
            return
        }
        // A permanent error also completes the flush, because a quorum agrees on it as on any other write.
        if case .failure(let failure) = flushed, failure.isTransient {
            return retryLater(.recover)
        }
        var found: [Node] = []
        // The znodes that a listing omits although it contains their ``Witness``.
        var unlisted: [Node] = []
        for (queue, result) in listed.enumerated() {
            switch result {
            case .success(let listing):
                found += listing.contenders(of: uuid).map(\.string).sorted()
                    .map { Node(queue: queue, name: $0) }
                if !enteredNames.isEmpty, listing.hasOnlyWitness(of: enteredNames[queue]) {
                    unlisted.append(Node(queue: queue, name: enteredNames[queue]))
                }
            case .failure(let failure) where failure.code == .noNode: break
            case .failure(let failure) where failure.isTransient:
                return retryLater(.recover)
            case .failure(let failure):
                let prefix = policy.prefix(uuid: uuid)
                actions.append(.reportOrphan(Node(queue: queue, name: prefix), failure))
                exitQueue = queue
                exitReason = exitReason ?? .failed(failure, operation: "children")
            }
        }
        attempts = 0
        handleRecoveryResult(found, unlisted: unlisted, listings)
    }

    private mutating func handleRecoveryResult(_ found: [Node], unlisted: [Node], _ listings: Listings) {
        // The transaction can commit between two listings, so the earlier ones may have missed their znodes.
        let missing = Set(0..<count).subtracting(found.map(\.queue)).sorted()
        let mayHaveUnlistedNodes = injectedBugs.trustsPartialListings ? found.isEmpty : !missing.isEmpty
        if isCreateUnresolved, mayHaveUnlistedNodes {
            actions.append(.abandonCreate(prefix: policy.prefix(uuid: uuid), queues: missing))
        }
        isCreateUnresolved = false
        let remains = found + unlisted
        if exitReason != nil { return leave(remains) }
        if remains.isEmpty { return reenter() }
        // Exactly one znode in each queue means that the transaction succeeded and that its znodes are intact.
        guard found.map(\.queue) == Array(0..<count) else { return leave(remains, isReturning: true) }
        handleEntered(Entered(names: found.map(\.name)), listings)
    }
}
