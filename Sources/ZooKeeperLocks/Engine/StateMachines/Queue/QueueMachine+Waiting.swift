import ZooKeeper

// MARK: - Waiting

/// The steps of a contender while others are ahead. When nobody is, ``advance(_:)`` grants the lock without another
/// request.
///
/// A contender is *armed* when it knows, in this connection, that its predecessor's node and its own both exist and are
/// watched, and that nobody is ahead of the predecessor. When the predecessor's node is deleted, the contender holds
/// the lock. Nothing less is enough: the predecessor may have been a waiter that gave up, somebody may have removed the
/// own node, and what happened while there was no connection is reported afterwards in no particular order.
///
/// The listing on entry may show that nobody is ahead of the predecessor. Otherwise the contender also watches the node
/// ahead of the predecessor, the *forerunner*. When that is gone, the contender reads the parent's data, which delays
/// no grant. A holder that had to wait records its name there, in the transaction that deletes its node. If that name
/// is the forerunner's, or that of a contender behind it, everybody who was ahead of the predecessor is gone, since
/// nobody comes back. Otherwise the queue is listed again.
extension QueueMachine {
    struct Wait: Hashable, Sendable {
        var own: Own
        var predecessor: ContenderName
        /// The contender ahead of the predecessor, as long as it may exist.
        var forerunner: ContenderName?
        /// Whether nobody is ahead of the predecessor any more.
        var predecessorIsHead: Bool
        var predecessorIsGone = false
        /// Whether the parent is being read because the forerunner is gone.
        var isLooking = false
    }

    mutating func wait(_ own: Own, _ view: QueueView) {
        hasWaited = true
        guard let predecessor = view.predecessor, case .afterPredecessor(let isHead) = view.opening else {
            // A listing that was requested before the watch was set may lack the latest change.
            return watches[Self.allChildren] == .set ? become(.front(own)) : begin(.listAndWatch(own))
        }
        wait(Wait(own: own, predecessor: predecessor, forerunner: view.forerunner, predecessorIsHead: isHead))
    }

    private mutating func wait(_ wait: Wait) {
        let list = watches[wait.predecessor.string] == .refused ? Self.allChildren : nil
        let matters = [wait.own.name, wait.predecessor.string, wait.forerunner?.string, list]
        watches.keep { matters.contains($0) }
        become(.waiting(wait))
        watchWhatMatters()
        // The contender finds out early whether it may record itself in the parent when it leaves.
        if wait.predecessorIsHead, policy.excludesAll, parentIsOurs == nil, isConnected {
            actions.append(.look(step: step))
        }
        watchListIfBlind(wait)
    }

    /// Requests the watches that are missing. Without a connection, they are requested in the next one.
    mutating func watchWhatMatters() {
        guard isConnected else { return }
        switch phase {
        case .waiting(let wait):
            if !wait.predecessorIsGone { watch(wait.predecessor.string) }
            // For a semaphore, every change leads to another listing, which shows the own node too.
            if !policy.isCounted { watch(wait.own.name) }
            if let forerunner = wait.forerunner { watch(forerunner.string) }
        case .held(let own, isLost: false):
            // The contender does not need to be told of what it writes itself.
            if poke == nil { watch(own.name) }
        default:
            break
        }
    }

    private mutating func watch(_ name: String) {
        guard watches[name] == nil else { return }
        watches[name] = .asked
        actions.append(.watch(name))
    }

    /// Goes on waiting in a new connection.
    mutating func resume(_ wait: Wait) {
        var wait = wait
        wait.isLooking = false
        // Otherwise it is not known whether anybody else is still ahead.
        guard wait.predecessorIsHead || (wait.forerunner != nil && !wait.predecessorIsGone) else {
            return begin(.list(wait.own))
        }
        become(.waiting(wait))
        watchWhatMatters()
        advance(wait)
    }

    // MARK: Watches

    mutating func watched(_ name: String, _ result: Result<Void, RequestFailure>) {
        guard watches[name] == .asked else { return }
        var result = result
        if rules.trustsSilence, case .failure(let failure) = result, failure.code == .notAuthorized {
            result = .success(())
        }
        switch result {
        case .success:
            watches[name] = .set
            guard case .waiting(let wait) = phase else { return }
            // The known listing may be older than the watch, and no event reports what happened in between.
            policy.isCounted ? begin(.list(wait.own)) : advance(wait)
        case .failure(let failure) where failure.code == .noNode:
            watches[name] = nil
            gone(name)
        case .failure(let failure) where failure.isTransient:
            watches[name] = nil
            attempts += 1
            if isConnected { actions.append(.pause(.backOff(attempt: attempts), step: step)) }
        case .failure(let failure):
            watches[name] = .refused
            guard case .waiting(let wait) = phase else { return }
            guard name == wait.predecessor.string, failure.code != .notAuthorized else { return advance(wait) }
            departure = .failed(failure, operation: "get")
            leave(wait.own)
        }
    }

    mutating func changed(_ name: String, _ kind: WatchEvent.Kind) {
        guard watches[name] == .set else { return }
        watches[name] = nil
        if name == Self.allChildren {
            return listChanged()
        }
        switch kind {
        case .deleted: gone(name)
        case .dataChanged, .created, .childrenChanged, .other:
            if rules.grantsOnAnyEvent, case .waiting(let wait) = phase, name == wait.predecessor.string {
                return gone(name)
            }
            if policy.isCounted, case .waiting(let wait) = phase { return begin(.list(wait.own)) }
            watchWhatMatters()
        }
    }

    private mutating func gone(_ name: String) {
        switch phase {
        case .waiting(var wait):
            if name == wait.own.name {
                if !rules.ignoresOwnNode { begin(.enter) }
            } else if name == wait.predecessor.string {
                wait.predecessorIsGone = true
                advance(wait)
            } else if name == wait.forerunner?.string {
                wait.isLooking = true
                become(.waiting(wait))
                actions.append(.look(step: step))
            }
        case .proving(let own), .stalled(.prove(let own)), .resting(.prove(let own)):
            if name == own.name { begin(.enter) }
        case .held(let own, let isLost):
            // While a reader's node takes the place of this one, the answer to that request tells what has happened.
            guard name == own.name, !rules.ignoresOwnNode, replacement == nil else { return }
            if !isLost { actions.append(.lose(.nodeDeleted)) }
            // Other nodes may still have to be removed. Without a departure, the end of the session would lead back
            // into the queue.
            if !strays.isEmpty { departure = departure ?? .released }
            finish()
        default:
            break
        }
    }

    mutating func nodeGone(_ name: String) {
        switch phase {
        case .waiting(let wait) where wait.own.name == name: gone(name)
        case .front(let own) where own.name == name: begin(.list(own))
        case .proving(let own) where own.name == name: gone(name)
        case .held(let own, _) where replacement != nil: missedDuringDowngrade(name, own)
        case .held(let own, _) where own.name == name: gone(name)
        default: break
        }
    }

    /// Keeps the reason why the parent cannot be read, if it is one that lasts. The answer may belong to an earlier step:
    /// it may take more than one request to find out, and the queue has been listed in the meantime.
    mutating func keepRefusal(_ result: Result<ParentData, RequestFailure>) {
        guard case .failure(let failure) = result, !failure.isTransient, failure.code != .noNode else { return }
        parentRefusal = failure
    }

    mutating func looked(_ result: Result<ParentData, RequestFailure>) {
        var lastHead: ContenderName?
        if case .success(let data) = result {
            parentPermits = .some(data.permits)
            // Recording a head would overwrite the number of permits in the parent of a semaphore.
            parentIsOurs = data != .foreign && data.permits == nil
            if case .ours(let head, _) = data { lastHead = head }
        } else {
            keepRefusal(result)
        }
        guard case .waiting(var wait) = phase, wait.isLooking, let forerunner = wait.forerunner else { return }
        guard let lastHead, !lastHead.precedes(forerunner) else { return begin(.list(wait.own)) }
        wait.isLooking = false
        wait.forerunner = nil
        wait.predecessorIsHead = true
        if !lastHead.precedes(wait.predecessor) { wait.predecessorIsGone = true }
        advance(wait)
    }

    mutating func predecessorYielded(_ name: String) {
        guard case .waiting(var wait) = phase, wait.predecessor.string == name else { return }
        // The predecessor held the lock, and will not hold it again.
        wait.predecessorIsHead = true
        wait.predecessorIsGone = true
        advance(wait)
    }

    /// The name of the node that the contender waits for. If its owner is in the same session, it can announce that it
    /// has finished before the servers report it.
    var awaited: String? {
        if case .waiting(let wait) = phase, !wait.predecessorIsGone { wait.predecessor.string } else { nil }
    }

    struct ProvenNode: Hashable, Sendable {
        var own: Own
        var isHeld: Bool
    }

    /// The node whose existence the session should keep proving, and whether something is held by it. Holders have one,
    /// and so do contenders that may be granted the lock soon.
    var provenNode: ProvenNode? {
        switch phase {
        case .held(let own, isLost: false): ProvenNode(own: holdingNode(own), isHeld: true)
        case .proving(let own): ProvenNode(own: own, isHeld: false)
        // Many readers may be next at the same time. A write for each of them, six times in a session timeout, would be
        // too much.
        case .waiting(let wait)
        where wait.predecessorIsHead && policy.excludesAll && watches[wait.own.name] == .set:
            ProvenNode(own: wait.own, isHeld: false)
        case .front(let own): ProvenNode(own: own, isHeld: false)
        default: nil
        }
    }
}

// MARK: - Unreadable predecessors

/// Waiting behind a znode that this contender may not read, because its owner keeps it to itself.
///
/// The servers report changes to a znode only to clients that may read it. A client that watches another one's private
/// znode by `exists` is told nothing, not even that the znode is gone, and newer servers refuse to set that watch. But
/// whoever may enter the queue may also list it, and is told when the list changes. So the contender watches the list
/// instead of the node.
///
/// That wakes a waiter whenever somebody comes or goes. So only those contenders do it that have to, and only when it
/// can matter: as long as the forerunner exists and can be watched, it is not the predecessor's turn either.
extension QueueMachine {
    /// Returns whether nothing would tell the contender that its turn has come.
    private func isBlind(_ wait: Wait) -> Bool {
        guard watches[wait.predecessor.string] == .refused else { return false }
        return wait.forerunner.map { watches[$0.string] == .refused } ?? true
    }

    private mutating func watchListIfBlind(_ wait: Wait) {
        guard isConnected, isBlind(wait), watches[Self.allChildren] == nil else { return }
        begin(.listAndWatch(wait.own))
    }

    /// Handles a change of the list: somebody has come or gone.
    private mutating func listChanged() {
        switch phase {
        case .front(let own): begin(.list(own))
        case .waiting(let wait): watchListIfBlind(wait)
        default: break
        }
    }
}

// MARK: - Granting

/// Being granted the lock. Every way there ends in ``grant(_:)``.
extension QueueMachine {
    /// Grants the lock if the predecessor is gone and was the last one ahead.
    private mutating func advance(_ wait: Wait) {
        become(.waiting(wait))
        guard wait.predecessorIsGone, isConnected else { return watchListIfBlind(wait) }
        guard wait.predecessorIsHead || rules.grantsOnAnyDeletion else {
            // Either the predecessor gave up, or news of the forerunner is on its way.
            return wait.isLooking ? () : begin(.list(wait.own))
        }
        if rules.ignoresOwnNode { return grant(wait.own) }
        switch watches[wait.own.name] {
        case .set: grant(wait.own)
        case .asked: break
        case .refused, nil: begin(.list(wait.own))
        }
    }

    /// Grants the lock. If too little of the session's lease is left, this proves the session first. Call it only when
    /// the lock is free for this contender.
    mutating func grant(_ own: Own) {
        guard leaseIsValid else { return begin(.prove(own)) }
        become(.held(own, isLost: false))
        actions.append(.grant(own))
        tellRevocation(own)
        watchWhatMatters()
    }

    /// Grants the lock after a proof that has extended the session's lease.
    mutating func proved(_ result: Result<Void, RequestFailure>) {
        guard case .proving(let own) = phase else { return }
        switch result {
        case .success where leaseIsValid:
            grant(own)
        case .success:
            become(.resting(.prove(own)))
            pause(.untilNextProof)
        case .failure(let failure) where failure.code == .noNode:
            begin(.enter)
        case .failure(let failure) where failure.isTransient || failure.outcomeIsUnknown:
            retryLater(.prove(own))
        case .failure(let failure):
            departure = .failed(failure, operation: "check")
            leave(own)
        }
    }
}

// MARK: - Sharing and downgrading

/// Holding together with others: telling the contender behind that permits are taken, and becoming a reader.
///
/// Each of a semaphore's waiters watches the contender ahead. Only the first of them, the *front*, watches all holders.
/// When the front is granted its permits, the contender behind it still believes that the front waits, and is told
/// nothing of the holders. So a contender that is granted permits *pokes* its own node, that is, writes to it. It does
/// so after the grant, which is not delayed by that.
///
/// A waiter sets its watch before it lists the queue. If the listing shows the contender ahead as one that waits, the
/// poke is still to come, and the watch will report it.
extension QueueMachine {
    enum Poke: Hashable, Sendable {
        case due, underway
    }

    struct Replacement: Hashable, Sendable {
        var name: String
        var isUnderway: Bool
        /// Whether a proof has missed the writer's node, so that the lease rests on the reader's.
        var writerIsGone = false
    }

    mutating func pokeIfDue() {
        guard poke == .due, isConnected else { return }
        switch phase {
        case .held(let own, _), .proving(let own), .stalled(.prove(let own)), .resting(.prove(let own)):
            poke = .underway
            actions.append(.poke(own.name))
        default:
            break
        }
    }

    mutating func poked(_ name: String, _ result: Result<Void, RequestFailure>) {
        guard poke == .underway else { return }
        switch result {
        case .success:
            poke = nil
        case .failure(let failure) where failure.isTransient || failure.outcomeIsUnknown || failure.code == .badVersion:
            poke = .due
            attempts += 1
            if isConnected { actions.append(.pause(.backOff(attempt: attempts), step: step)) }
            return
        case .failure(let failure):
            poke = nil
            // If the node is gone, that tells the contenders behind.
            if failure.code != .noNode { actions.append(.cannotPoke(name, failure)) }
        }
        watchWhatMatters()
    }

    // MARK: Downgrade

    /// Replaces the writer's node by a reader's node with the same number, as Curator does. So the reader is ahead of
    /// everybody who waits.
    ///
    /// Both changes are made in one transaction, so that nobody finds the place empty. Whoever waits for the writer
    /// lists the queue again when the writer's node is gone.
    mutating func downgrade() {
        guard case .held(let own, isLost: false) = phase, policy.claim == .write, replacement == nil,
            let name = ContenderName(own.name)?.downgraded
        else {
            return actions.append(.tellDowngrade(.failure(RequestFailure(.invalidArgument))))
        }
        replacement = Replacement(name: name, isUnderway: false)
        replaceIfDue()
    }

    mutating func replaceIfDue() {
        guard let name = replacement?.name, replacement?.isUnderway == false, isConnected,
            case .held(let own, _) = phase
        else { return }
        replacement?.isUnderway = true
        actions.append(.replace(own.name, with: name))
    }

    mutating func replaced(_ name: String, _ result: Result<Void, RequestFailure>) {
        guard replacement?.name == name, case .held(let own, let isLost) = phase else { return }
        switch result {
        case .success:
            replaced(own, by: name, isLost)
        case .failure(let failure) where failure.code == .nodeExists:
            // The answer to an earlier attempt was lost. Nobody else has this name.
            replaced(own, by: name, isLost)
        case .failure(let failure) where failure.isTransient || failure.outcomeIsUnknown:
            replacement?.isUnderway = false
            attempts += 1
            if isConnected { actions.append(.pause(.backOff(attempt: attempts), step: step)) }
        case .failure(let failure):
            dropReplacement(failure)
            // The node that was to be replaced may be gone.
            watches[own.name] = nil
            watchWhatMatters()
        }
    }

    private mutating func replaced(_ own: Own, by name: String, _ isLost: Bool) {
        // The grant is the same, and so is the token.
        let reader = Own(name: name, czxid: own.czxid)
        replacement = nil
        policy.claim = .read
        watches[own.name] = nil
        become(.held(reader, isLost: isLost))
        actions.append(.tellDowngrade(.success(reader)))
        watchWhatMatters()
    }

    /// Handles a proof that has missed a node while the outcome of the downgrade is not known.
    private mutating func missedDuringDowngrade(_ name: String, _ own: Own) {
        if name == own.name {
            replacement?.writerIsGone = true
        } else if name == replacement?.name {
            leaseEnded(.nodeDeleted)
        }
    }

    /// Returns the node that a holder's lease rests on.
    private func holdingNode(_ own: Own) -> Own {
        guard let replacement, replacement.writerIsGone else { return own }
        return Own(name: replacement.name, czxid: own.czxid)
    }

    /// Gives up the downgrade, and reports why.
    private mutating func dropReplacement(_ failure: RequestFailure) {
        guard replacement != nil else { return }
        replacement = nil
        actions.append(.tellDowngrade(.failure(failure)))
    }
}

// MARK: - Revocation requests

/// Being asked to give up the lock.
///
/// The request is in the data of the own node. That is read whenever the watch on the node is set: at first, after each
/// change, and in each new connection. So no request is missed, and each one is reported only once, however often it is
/// read.
extension QueueMachine {
    struct Revocation: Hashable, Sendable {
        var node: String
        var request: RevocationRequest
    }

    mutating func asked(_ node: String, _ request: RevocationRequest) {
        let news = Revocation(node: node, request: request)
        guard revocation != news else { return }
        revocation = news
        if case .held(let own, isLost: false) = phase { tellRevocation(own) }
    }

    /// Tells the holder of the request. A contender that still waits is told when it holds the lock.
    private mutating func tellRevocation(_ own: Own) {
        guard let revocation, revocation.node == own.name else { return }
        actions.append(.tellRevocation(revocation.request))
    }
}

// MARK: - Losing the lock

/// Losing the lock, or a place in the queue, by the end of the session or of its lease.
///
/// A session's lease is the time for which the session is known to exist. If the connection is lost for long, the lease
/// ends before the session does, and the holder is told then.
extension QueueMachine {
    mutating func leaseEnded(_ reason: LossReason) {
        guard case .held(let own, isLost: false) = phase else { return }
        become(.held(own, isLost: true))
        actions.append(.lose(reason))
        // The answer to the downgrade may take long, or never come.
        if replacement != nil { actions.append(.tellDowngrade(.failure(RequestFailure(.noNode)))) }
    }

    mutating func sessionEnded(_ code: ZooKeeperError.Code) {
        isConnected = false
        strays = [:]
        watches = Watches()
        hasWaited = false
        poke = nil
        switch phase {
        case .ended:
            return
        case .betweenSessions where code == .sessionExpired:
            return
        case .held(_, let isLost):
            if !isLost { actions.append(.lose(LossReason(code))) }
            dropReplacement(RequestFailure(code))
            finish()
        case _ where departure != nil:
            finish()
        // A session that had a place was good until somebody presented a further credential, and the client goes on
        // without that one.
        case _ where code == .sessionExpired || code == .authenticationFailed && phase.hasPlace:
            become(.betweenSessions)
            actions.append(.awaitSession)
        default:
            departure = .failed(RequestFailure(code), operation: "acquire")
            finish()
        }
    }
}

// MARK: - Leaving the queue

/// Leaving the queue. The contender removes its own nodes and no others, and goes on until they are gone or the session
/// is.
extension QueueMachine {
    mutating func giveUp(_ reason: Departure) {
        guard departure == nil else { return }
        switch phase {
        case .held, .leaving, .ended:
            return
        case .front(let own), .proving(let own), .stalled(.list(let own)),
            .stalled(.listAndWatch(let own)), .stalled(.prove(let own)), .resting(.prove(let own)):
            departure = reason
            leave(own)
        case .listing(let own):
            departure = reason
            lookOnceMore()
            leave(own)
        case .waiting(let wait):
            departure = reason
            lookOnceMore()
            leave(wait.own, recording: rules.recordsWhenGivingUp)
        case .idle, .betweenSessions, .makingParents, .stalled(.enter), .stalled(.makeParents), .resting:
            departure = reason
            finish()
        case .entering, .recovering, .adopting, .stalled(.recover), .stalled(.adopt):
            // There may be a node, which is known only when the answer arrives.
            departure = reason
            if !isConnected { depart() }
        }
    }

    mutating func release() {
        guard case .held(let own, let isLost) = phase else { return }
        departure = .released
        guard !isLost else { return leave(own) }
        // A contender that holds together with others need not be the head, and says nothing about those ahead. A
        // writer that is becoming a reader may already have the reader's node, which the next contender has to wait
        // for.
        if policy.excludesAll, replacement == nil { actions.append(.yield(own)) }
        // If nobody was ahead, the next contender has seen that itself.
        leave(own, recording: policy.excludesAll && hasWaited && parentIsOurs == true)
    }

    mutating func leave(_ own: Own, recording: Bool = false) {
        become(.leaving)
        poke = nil
        if rules.forgetsCleanUp, departure != .released { return finish() }
        remove(own.name, recording: recording)
        // This comes after the removal of the writer's node. Once that node is gone, the transaction that would create
        // the reader's node fails.
        if let name = replacement?.name { remove(name) }
        dropReplacement(RequestFailure(.noNode))
        if !isConnected { depart() }
    }

    /// Lists the queue once more, so that a caller that waited in vain learns how many were ahead at the end.
    mutating func lookOnceMore() {
        if departure == .timedOut { actions.append(.list(step: Self.lastLookStep)) }
    }

    /// Evaluates the listing that was sent along with the removal.
    mutating func lookedOnceMore(_ result: Result<QueueListing, RequestFailure>) {
        guard case .leaving = phase, !hasDeparted, case .success(let queue) = result, let own = strays.keys.first else {
            return
        }
        lastLook =
            QueueView(queue, own: ContenderName(own), uuid: nil, policy: policy, rules: rules)?.summary ?? lastLook
    }

    // MARK: Removal of nodes

    mutating func remove(_ name: String, recording: Bool = false) {
        strays[name] = Removal(isUnderway: true, recording: recording)
        actions.append(.delete(name, recording: recording))
    }

    mutating func removeStrays() {
        for name in strays.keys.sorted() where strays[name]?.isUnderway == false { remove(name) }
    }

    mutating func deleted(_ name: String, _ result: Result<Void, RequestFailure>) {
        guard let removal = strays[name] else { return }
        switch result {
        case .success:
            strays[name] = nil
        case .failure(let failure) where failure.code == .noNode:
            // This is also the answer to a second request, if the answer to the first was lost.
            strays[name] = nil
        case .failure(let failure) where failure.isTransient || failure.outcomeIsUnknown:
            strays[name]?.isUnderway = false
            attempts += 1
            actions.append(.pause(.backOff(attempt: attempts), step: step))
        case .failure where removal.recording:
            // The contender may not write to the parent, so the node is deleted without being recorded there.
            remove(name)
        case .failure(let failure):
            strays[name] = nil
            actions.append(.leaveBehind(name, failure))
        }
        finishIfClean()
    }

    mutating func finishIfClean() {
        if case .leaving = phase, strays.isEmpty { finish() }
    }

    // MARK: End

    mutating func finish() {
        depart()
        guard strays.isEmpty else { return become(.leaving) }
        become(.ended)
        actions.append(.end)
    }

    mutating func depart() {
        guard let departure, !hasDeparted else { return }
        hasDeparted = true
        actions.append(.depart(departure, lastLook))
    }
}
