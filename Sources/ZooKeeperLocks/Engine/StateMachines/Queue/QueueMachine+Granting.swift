import ZooKeeper

/// Being granted the lock. Every way there ends in ``grant(_:)``.
extension QueueMachine {
    /// Grants the lock if the predecessor is gone and was the last one ahead.
    mutating func advance(_ wait: Wait) {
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
