import Locking
import Logging
import ZooKeeper

/// Keeping a batch, and losing it.
extension ClaimedBatch {
    /// Makes the session prove regularly that it lives, and report what happens to it.
    ///
    /// Called only once the lease is confirmed. Until then there is nothing to lose, and the end of an earlier lease
    /// would be taken for the end of this one.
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
        // The session may have ended before the observer was there.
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

    /// Waits until enough of the session's lease is left to begin something.
    ///
    /// - Returns: Why the batch cannot be had; `nil` if it can.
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

    /// Returns why the batch was lost, even if nobody has been told yet; `nil` if it was not lost.
    func lossByNow() -> LossReason? {
        let (loss, isReleased) = withTenure { ($0.loss, $0.isReleased) }
        if loss != nil || isReleased { return loss }
        guard ContinuousClock.now >= validUntil else { return nil }
        // Once one caller has seen that the lease is over, it stays over for everybody.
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
        if let loss { lost(loss) }
    }

    /// Tells everybody of the loss of the batch, and gives its items to others when the lease is over.
    private func lost(_ loss: Tenure<ClaimEvent>.Loss) {
        onRelease(session.delayShutdownForStoppingHolder())
        letGo()
        loss.tell()
        cleanUp(after: loss.reason, validUntil: validUntil) { $0.removeRest() }
    }

    /// Removes the claims that were not released, once, as not finished. Returns their number.
    @discardableResult
    private func removeRest() -> Int {
        let rest = core.withLock { core in
            defer { core.isTakenAway = true }
            return core.rest
        }
        ClaimRemoval.start(rest.map { removal(of: $0, cleanly: false) })
        _ = endTenure()
        return rest.count
    }

    /// Stops proving the session, and observing it unless something is being released: a shutdown of the client waits
    /// as long as there is the observer.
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
        if let loss { lost(loss) }
    }

    func takeAway(after limit: Duration) {
        let count = removeRest()
        // The body may have ended in time, and its caller be late to release.
        guard count > 0, withTenure(\.bodyStage) != .over else { return }
        recipe.client.configuration.logger.report(
            .error, "an owner held a batch for too long and did not stop: the batch is taken away",
            metadata: [
                "zookeeper.lock.path": "\(path)", "zookeeper.lock.items": "\(count)",
                "zookeeper.lock.limit": "\(limit)",
            ])
    }
}
