import ZooKeeper

/// Grants the lock. Every path to a grant ends in ``grant(_:)``.
extension QueueMachine {
    /// Grants the lock if the predecessor has left and was the only contender ahead.
    mutating func advance(_ wait: Wait) {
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
            begin(.enter)
        case .failure(let failure) where failure.mayBeRetried:
            retryLater(.verify(own))
        case .failure(let failure):
            exitReason = .failed(failure, operation: "check")
            leave(own)
        }
    }
}
