import ZooKeeper

/// Handles a path that is running out of sequence numbers. The session renews it; see ``PathRenewal``.
extension QueueMachine {
    /// Starts a renewal if the contender's number is high. If that number may also repeat, it does not order the queue, so
    /// the contender leaves until the path is renewed.
    ///
    /// - Returns: Whether the contender stays in the queue.
    mutating func checkSequenceNumber(_ number: SequenceNumber?, of own: OwnNode) -> Bool {
        guard let number, number.needsRenewal else { return true }
        if injectedBugs.trustsNegativeNumbers ? number.rawValue == .max : number.mayRepeat {
            remove(own.name)
            uuid = RandomUUID.successor(of: uuid)
            awaitRenewal(czxid: own.czxid)
            return false
        }
        actions.append(.renewal(.start(czxid: own.czxid)))
        return true
    }

    /// Handles an event that concerns the renewal of the path.
    ///
    /// The session does not send an entry if other calls have found that the path has no numbers left (`required`). Nor
    /// does it while a client is replacing the path, because the entry would make the replacement fail (`gateClosed`).
    mutating func handleRenewal(_ event: RenewalEvent) {
        switch (phase, event) {
        // The entry was not sent, so a caller that has stopped waiting has no znode to delete.
        case (.entering, .required) where exitReason != nil, (.entering, .gateClosed) where exitReason != nil: finish()
        // Without a `czxid`, the contender only awaits the renewal that other calls have started.
        case (.entering, .required): awaitRenewal(czxid: nil)
        // The retry waits for the listing behind the entry, unless the contender has requested none.
        case (.entering, .gateClosed) where expectsEmptyQueue: retryAfterClosedGate(nil)
        case (.entering, .gateClosed): transition(to: .awaitingRenewal)
        case (.awaitingRenewal, .blocked(let position)):
            lastKnownPosition = position
            if onlyIfAvailable { giveUp(.unavailable) }
        case (.awaitingRenewal, .finished(self.step, .success)): begin(.enter)
        case (.awaitingRenewal, .finished(self.step, .failure(let failure))): fail(failure, "create")
        // A call that does not wait stays briefly behind the contender that renews the path. That time has passed.
        case (.waiting, .waitExpired), (.firstWaiter, .waitExpired): giveUp(.unavailable)
        default: break
        }
    }

    /// Enters again after the shortest back-off, with a listing that can open the gate.
    mutating func retryAfterClosedGate(_ queue: QueueListing?) {
        expectsEmptyQueue = false
        attempts = 0
        lastKnownPosition = queue?.end ?? lastKnownPosition
        retryLater(.enter)
    }

    private mutating func awaitRenewal(czxid: Int64?) {
        step += 1
        expectsEmptyQueue = false
        transition(to: .awaitingRenewal)
        actions.append(.renewal(.awaitResult(czxid: czxid, step: step)))
    }
}
