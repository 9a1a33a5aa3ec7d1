import ZooKeeper

/// Keeps the contender out of all queues while the path of one is renewed; see ``PathRenewal``.
extension MultiLockMachine {
    /// Handles an event that concerns the renewal of one queue's path.
    ///
    /// The session does not send an entry if other calls have found that the path has no numbers left (`required`). Nor
    /// does it while a client is replacing the path, because the entry would make the replacement fail (`gateClosed`).
    mutating func handleRenewal(_ event: RenewalEvent, of queue: Int) {
        switch (phase, event) {
        // The entry was not sent, so a caller that has stopped waiting has no znode to delete.
        case (.entering, .required) where exitReason != nil, (.entering, .gateClosed) where exitReason != nil: finish()
        // Without a `czxid`, the contender only awaits the renewal that other calls have started.
        case (.entering, .required): awaitRenewal(of: queue, czxid: nil)
        case (.entering(_, let listings), .gateClosed): retryAfterClosedGate(listings)
        case (.awaitingRenewal, .blocked(let position)):
            lastKnownPosition = (queue, position)
            if onlyIfAvailable { giveUp(.unavailable) }
        case (.awaitingRenewal, .finished(self.step, .success)): begin(.enter)
        case (.awaitingRenewal, .finished(self.step, .failure(let failure))):
            exitQueue = queue
            fail(failure, "create")
        // A call that does not wait stays briefly behind the contender that renews a path, and that time has passed.
        // The machine of that queue decides whether this still matters. It knows only one queue, whose index is 0.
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
