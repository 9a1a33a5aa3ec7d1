import Locking
import Logging
import ZooKeeper

/// Renews the batch's lease and handles its loss.
extension ClaimedBatch {
    /// Starts the session's heartbeats and subscribes to its events.
    ///
    /// Call this only after the lease is confirmed. Otherwise, the expiry of an earlier lease could be mistaken for the
    /// expiry of this one.
    func keep() {
        guard !claimed.isEmpty else { return }
        let (observer, link) = session.observe(delaysShutdown: true) { [weak self] in self?.sessionChanged($0) }
        core.withLock { $0.observer = observer }
        isHeld(as: ObservedHold(recipe.client))
        for index in claimed.indices {
            let provenNode = session.keepProven(claimed[index].paths.mark) { [weak self] end in
                switch end {
                case .leaseEnded: self?.endEarly(.leaseExpired)
                case .nodeIsGone: self?.loseItem(index)
                }
            }
            core.withLock { $0.provenNodes[index] = provenNode }
        }
        // The session may have ended before the observer was registered.
        if case .ended(let code) = link { endEarly(LossReason(code)) }
        if let limit = recipe.options.maximumHold { limitHold(to: limit) }
    }

    private func sessionChanged(_ event: Session.Event) {
        switch event {
        case .connected: tell(.restored)
        case .suspended: tell(.suspended)
        case .shuttingDown(.draining): break
        case .shuttingDown(.closing): endEarly(.clientClosed)
        case .ended(let code): endEarly(LossReason(code))
        }
    }

    /// Waits until the session's lease has enough time left to start work.
    ///
    /// - Returns: The failure that prevented confirmation, or `nil` on success.
    func confirm(by deadline: ContinuousClock.Instant) async -> RequestFailure? {
        guard let first = claimed.first else { return nil }
        while !session.standing.isValid(at: .now) {
            if case .ended(let code) = session.link { return RequestFailure(code) }
            let limit = min(deadline, .now + session.timeout)
            let result = await session.perform(.commit([.check(first.paths.mark, version: nil)]), deadline: limit)
            if case .failure(let failure) = result, !failure.code.isPassing || .now >= deadline { return failure }
            if session.standing.isValid(at: .now) { break }
            guard ContinuousClock.now < deadline else { return RequestFailure(.requestTimedOut) }
            do {
                try await Task.sleep(for: session.timeout / 12)
            } catch {
                return RequestFailure(.cancelled)
            }
        }
        return nil
    }

    /// Returns why the batch was lost, even if the loss has not been reported yet, or `nil` if it was not lost.
    func lossByNow() -> LossReason? {
        let (loss, isReleased) = withTenure { ($0.loss, $0.isReleased) }
        if loss != nil || isReleased { return loss }
        guard ContinuousClock.now >= validUntil else { return nil }
        // Record the expiry, so that the lease cannot appear valid again after one caller has seen it expire.
        endEarly(.leaseExpired)
        return withTenure { $0.loss } ?? .leaseExpired
    }

    private func loseItem(_ index: Int) {
        let event = ClaimEvent.itemLost(items[index].id)
        let (streams, loss) = core.withLock { core -> ([Tenure<ClaimEvent>.Stream], Tenure<ClaimEvent>.Loss?) in
            guard core.places[index] == .held else { return ([], nil) }
            core.places[index] = .lost(.nodeDeleted)
            core.provenNodes[index] = nil
            return (core.tenure.note(event), core.hasAny ? nil : core.tenure.recordLoss(.nodeDeleted))
        }
        for stream in streams { stream.yield(event) }
        if let loss { handleLoss(loss) }
    }

    /// Notifies observers that the batch is lost, and schedules the removal of its claims for when the lease has ended.
    private func handleLoss(_ loss: Tenure<ClaimEvent>.Loss) {
        onRelease(session.delayShutdownForStoppingHolder())
        letGo()
        loss.tell()
        cleanUp(after: loss.reason, validUntil: validUntil) { $0.removeUnreleased() }
    }

    /// Removes all unreleased claims as unfinished, and returns how many there were. Later calls remove nothing.
    @discardableResult
    private func removeUnreleased() -> Int {
        let pending = core.withLock { core in
            defer { core.isTakenAway = true }
            return core.rest
        }
        ClaimRemoval.start(pending.map { removal(of: $0, cleanly: false) })
        _ = endTenure()
        return pending.count
    }

    /// Stops the heartbeats and removes the session observer. The observer is kept while a release is in flight,
    /// because it is what makes a client shutdown wait.
    func letGo() {
        let (observer, provenNodes) = core.withLock { core in
            defer { core.provenNodes = [:] }
            return (core.releases == 0 ? core.observer.take() : nil, core.provenNodes)
        }
        if let observer { session.removeObserver(observer) }
        for provenNode in provenNodes.values { session.stopProving(provenNode) }
    }
}

extension ClaimedBatch: Tenured {
    func withTenure<R: Sendable>(_ body: (inout Tenure<ClaimEvent>) -> R) -> R {
        core.withLock { body(&$0.tenure) }
    }

    func endEarly(_ reason: LossReason) {
        let loss = core.withLock { core -> Tenure<ClaimEvent>.Loss? in
            guard core.hasAny else { return nil }
            for index in core.places.indices where core.places[index] == .held { core.places[index] = .lost(reason) }
            return core.tenure.recordLoss(reason)
        }
        if let loss { handleLoss(loss) }
    }

    func takeAway(after limit: Duration) {
        let count = removeUnreleased()
        // The body may have finished in time even though its caller has not released the batch yet.
        guard count > 0, withTenure(\.bodyStage) != .over else { return }
        recipe.client.configuration.logger.report(
            .error, "an owner exceeded maximumHold and did not stop; forcibly releasing its batch",
            metadata: [
                "zookeeper.lock.path": "\(path)", "zookeeper.lock.items": "\(count)",
                "zookeeper.lock.limit": "\(limit)",
            ])
    }
}
