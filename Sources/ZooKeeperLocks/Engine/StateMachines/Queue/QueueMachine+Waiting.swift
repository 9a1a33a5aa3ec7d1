import ZooKeeper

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
