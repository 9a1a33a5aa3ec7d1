import ZooKeeper

/// Keeps the contender out of all queues while the path of one is renewed; see ``PathRenewal``.
extension MultiLockMachine {
    mutating func handleRenewal(_ event: RenewalEvent, of queue: Int) {
        switch (phase, event) {
        case (.entering, .required) where exitReason != nil, (.entering, .gateClosed) where exitReason != nil: finish()
        case (.entering, .required): awaitRenewal(of: queue, czxid: nil)
        case (.entering(_, let listings), .gateClosed): retryAfterClosedGate(listings)
        case (.awaitingRenewal, .blocked(let position)):
            lastKnownPosition = (queue, position)
            if onlyIfAvailable { giveUp(.unavailable) }
        case (.awaitingRenewal, .finished(step, .success)): begin(.enter)
        case (.awaitingRenewal, .finished(step, .failure(let failure))):
            exitQueue = queue
            fail(failure, "create")
        case (_, .waitExpired): forward(.renewal(queue: 0, event), to: queue)
        default: break
        }
    }

    /// Enters again after the shortest back-off, once the requested listings have arrived.
    mutating func retryAfterClosedGate(_ listings: Listings) {
        guard expectsEmptyQueue || listings.all != nil else { return transition(to: .awaitingRenewal(listings)) }
        for (queue, listed) in listings.listed.received.enumerated() {
            if let end = try? listed?.get().end { lastKnownPosition = (queue, end) }
        }
        expectsEmptyQueue = false
        attempts = 0
        retryLater(.enter)
    }

    mutating func awaitRenewal(of queue: Int, czxid: Int64?) {
        step += 1
        expectsEmptyQueue = false
        transition(to: .awaitingRenewal(nil))
        actions.append(.inQueue(queue, .renewal(.awaitResult(czxid: czxid, step: step))))
    }
}
