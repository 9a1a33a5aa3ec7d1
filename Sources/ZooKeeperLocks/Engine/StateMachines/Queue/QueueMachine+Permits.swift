import ZooKeeper

/// Notifies the next waiters that permits were granted.
///
/// Each waiter of a semaphore watches its predecessor, except for the first waiter, which watches all holders. When the
/// first waiter is granted its permits, its successor still believes that it is waiting, and therefore does not watch
/// the holders. To wake the successor, a contender that is granted permits *touches* its znode by writing to it. The
/// write is sent after the grant, so it does not delay the grant.
///
/// A waiter sets its watch before it lists the queue. If the listing shows that the predecessor is still waiting, the
/// touch has not happened yet, and the watch will report it.
///
/// That chain alone would allow one grant in two round trips. A waiter that is granted permits therefore also touches the
/// znodes of the followers for which enough permits are free, which wakes them all together. A follower that finds its
/// znode touched writes nothing, so each grant still costs about one touch and one wake-up. If a follower's touch
/// fails, the chain reaches it later. Every grant follows from a listing, so safety never depends on a touch.
extension QueueMachine {
    enum TouchState: Hashable, Sendable {
        case due, inFlight
    }

    /// The znodes that a contender touches when it is granted permits.
    enum TouchScope: Hashable, Sendable {
        /// Many contenders can be granted together, as after a reconnect, and must not all touch each other's znodes.
        case own
        /// The contender continues the chain: it is the first waiter, or its predecessor's touch has woken it.
        case ownAndFollowers
        /// A contender ahead has touched the znode already.
        case nothing
    }

    /// Grants the permits, and wakes the waiters that may not know that theirs are free too.
    mutating func grantPermits(_ own: OwnNode, _ view: QueueView, in queue: QueueListing) {
        // A pending listing is ignored, including whether it has set its watch, and a ``FrontWatch`` ends here.
        watches[Self.allChildren] = nil
        // No touch is needed without a successor, or if a contender ahead has already touched our znode.
        guard view.hasFollowers, touchScope != .nothing, let name = ContenderName(own.name) else { return grant(own) }
        if !injectedBugs.skipsTouch { touch = .due }
        grant(own)
        // If each waiter woke only the next one, every grant would take two round trips.
        if touchScope == .ownAndFollowers, !injectedBugs.wakesOneWaiterAtATime {
            let followers = queue.eligibleFollowers(of: name, policy)
            if !followers.isEmpty { actions.append(.touchFollowers(followers)) }
        }
        touchIfDue()
    }

    /// Takes the permits if a listing that the session has made for any of the semaphore's contenders shows that they
    /// are free.
    ///
    /// Any listing that contains the contender's znode can show that, because no contender can join ahead of it. A
    /// listing that does not show the permits to be free is ignored, because it may predate the znode or a watch.
    mutating func listingShared(_ queue: QueueListing) {
        let own: OwnNode? =
            switch phase {
            case .waiting(let wait): wait.own
            case .listing(let own), .firstWaiter(let own): own
            default: nil
            }
        guard let own, let permits = policy.permits, parentPermits == permits,
            let view = QueueView(queue, own: ContenderName(own.name), policy: policy, injectedBugs: injectedBugs)
        else { return }
        if injectedBugs.ignoresWeightsInSharedListing, view.ahead < permits { return grant(own) }
        guard view.grantCondition == .now else { return }
        decide(own, queue)
    }

    mutating func foundTouched(_ name: String) {
        if case .listing(let own) = phase, own.name == name { touchScope = .nothing }
    }

    /// Sends a touch that is due, even while the grant only awaits a quorum write.
    mutating func touchIfDue() {
        guard touch == .due, isConnected else { return }
        switch phase {
        case .held(let own, _), .verifying(let own), .awaitingRetry(.verify(let own)), .delayed(.verify(let own)):
            touch = .inFlight
            send(.touch(own.name))
        default:
            break
        }
    }

    mutating func touched(_ name: String, _ result: Result<Void, RequestFailure>) {
        guard touch == .inFlight else { return }
        switch result {
        case .success:
            touch = nil
        // After `badVersion`, another client has written to the znode, but that need not have been a touch.
        case .failure(let failure) where failure.mayBeRetried || failure.code == .badVersion:
            touch = .due
            attempts += 1
            if isConnected { actions.append(.pause(.backOff(attempt: attempts), step: step)) }
            return
        case .failure(let failure):
            touch = nil
            // If the znode no longer exists, its deletion has already woken the successor.
            if failure.code != .noNode { actions.append(.reportTouchFailure(name, failure)) }
        }
        // A holder watches its znode only after the touch, which would otherwise trigger that watch.
        requestMissingWatches()
    }
}
