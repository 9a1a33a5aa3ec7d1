import ZooKeeper

/// The rule of the lock: **the contender with the lowest sequence number holds it, and every other contender watches its
/// predecessor.**
///
/// ``decide(_:_:)`` applies that rule to a listing, and ``advance(_:)`` to the deletion of the predecessor. Every path to
/// the lock ends in ``grant(_:)``.
extension QueueMachine {
    /// Takes the lock if no contender with a lower number blocks this one, and otherwise watches the nearest one that does.
    ///
    /// For an exclusive lock, every contender ahead blocks. ``QueueView`` has the exceptions for readers and permits.
    mutating func decide(_ own: OwnNode, _ queue: QueueListing) {
        guard let view = findPosition(of: own, in: queue) else { return }
        switch view.grantCondition {
        case .now where policy.isSemaphore: grantPermits(own, view, in: queue)
        case .now: grant(own)
        default:
            let mayWait = checkWait(own, view, in: queue)
            if mayWait { wait(own, view) }
        }
    }

    /// Grants the lock if the predecessor has left and was the only contender ahead.
    mutating func advance(_ wait: Wait) {
        transition(to: .waiting(wait))
        guard wait.predecessorIsGone, isConnected else { return watchChildrenIfNeeded(wait) }
        guard wait.predecessorIsHead else {
            // Either the predecessor stopped waiting, or the second predecessor's watch event has not arrived yet.
            if !wait.isReadingParent { begin(.list(wait.own)) }
            return
        }

        // Another client may have deleted this contender's znode. Only a watch or a listing can rule that out.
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
        watchHeldNode(own)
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
            rejoin(after: own.name)
        case .failure(let failure) where failure.mayBeRetried:
            retryLater(.verify(own))
        case .failure(let failure):
            leave(own, because: .failed(failure, operation: "check"))
        }
    }
}
