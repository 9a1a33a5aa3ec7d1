import Logging
import ZooKeeper
import _ZooKeeperMutex

/// Renews the batch's lease and handles its loss.
extension ClaimedBatch {
    /// Starts the session's heartbeats and subscribes to its events. The heartbeats check each item's receipt.
    ///
    /// Call this only after the lease is confirmed. Otherwise, the expiry of an earlier lease could be mistaken for the
    /// expiry of this one.
    func startRenewal() {
        guard !claimed.isEmpty else { return }
        let (observer, connectionStatus) = session.observe(delaysShutdown: true) { [weak self] in
            self?.sessionChanged($0)
        }
        core.withLock { $0.observer = observer }
        trackHold(in: recipe.metrics, of: recipe.client)
        let cancellations = client.bodyCancellations
        let stop: @Sendable (LossReason) -> Void = { [weak self] in self?.stop(because: $0) }
        for index in claimed.indices {
            let monitoredNode = session.startMonitoring(claimed[index].paths.receipt) { [weak self] end in
                switch end {
                // This event only stops the owner, and a later one reports the loss. It can arrive on the thread that
                // enforces all lease deadlines, which must never retain the batch, because its deinitializer can block.
                case .mustStop(let sessionEnd): cancellations.deliver { stop(LossReason(sessionEnd: sessionEnd)) }
                case .leaseEnded: self?.endEarly(.leaseExpired)
                case .nodeDeleted: self?.loseItem(index)
                }
            }
            core.withLock { $0.heartbeatNodes[index] = monitoredNode }
        }
        // The session may have ended before the observer was registered.
        if case .ended(let code) = connectionStatus { endEarly(LossReason(code)) }
        if let limit = recipe.options.maximumHold { limitHold(to: limit) }
    }

    private func sessionChanged(_ event: Session.Event) {
        switch event {
        case .connected: notify(.restored)
        case .suspended: notify(.suspended)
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
        while !session.leaseValidity.isValid(at: .now) {
            if case .ended(let code) = session.connectionStatus { return RequestFailure(code) }
            // The client releases the batch of a task that seems to hang, so show that this one waits for the servers.
            postponeCollection()
            // After a gap in the responses, a new connection can provide a lease sooner than quorum writes can.
            session.reconnectIfLeaseIsStuck()
            let limit = RequestDeadline.keepingPlace(after: session.timeout).limited(by: deadline)
            // Checking one of the batch's znodes is a quorum write, whose response can extend the lease.
            let result = await session.perform(.commit([.check(first.paths.receipt, version: nil)]), deadline: limit)
            if case .failure(let failure) = result, !failure.code.isTransient || .now >= deadline { return failure }
            if session.leaseValidity.isValid(at: .now) { break }
            guard ContinuousClock.now < deadline else { return RequestFailure(.requestTimedOut) }
            do {
                try await Task.sleep(for: session.timeout.writeSpacing)
            } catch {
                return RequestFailure(.cancelled)
            }
        }
        return nil
    }

    /// Returns why the batch was lost, even if the loss has not been reported yet, or `nil` if it was not lost.
    func lossByNow() -> LossReason? {
        let (loss, isReleased) = withHoldState { ($0.loss, $0.isReleased) }
        if loss != nil || isReleased { return loss }
        guard ContinuousClock.now >= validUntil else { return nil }
        // Record the expiry, so that the lease cannot appear valid again after one caller has seen it expire.
        endEarly(.leaseExpired)
        return withHoldState { $0.loss } ?? .leaseExpired
    }

    /// Reports the loss of a held item whose receipt was deleted. The loss of the last
    /// held item is also that of the batch, unless its hold has already ended.
    private func loseItem(_ index: Int) {
        let event = ClaimEvent.itemLost(items[index].id)
        let loss = core.withLock { core -> (streams: [HoldState<ClaimEvent>.Stream], endsBatch: Bool)? in
            guard core.itemStates[index] == .held else { return nil }
            core.end(index, as: .lost(.nodeDeleted))
            core.heartbeatNodes[index] = nil
            var endsBatch = false
            if !core.holdsAnyItem { endsBatch = core.holdState.recordLoss(.nodeDeleted) }
            if endsBatch { core.holdState.lossCause = [event] }
            let streams = core.holdState.record(event)
            return (streams, endsBatch)
        }
        guard let loss else { return }
        logLoss(of: [index], .nodeDeleted)
        for stream in loss.streams { stream.yield(event) }
        if loss.endsBatch { finishLoss() } else { withHoldState(\.hold)?.recordPartialLoss(.nodeDeleted) }
    }

    private func logLoss(of indices: [Int], _ reason: LossReason) {
        guard let first = indices.first.map({ items[$0] }) else { return }
        recipe.client.report(
            LostHold(
                path: path, reason: reason, token: first.fencingToken, grantTime: Uptime(claimedAt),
                recipe: .batchClaim,
                name: recipe.options.metricsName, label: label, item: first.id, count: indices.count,
                context: logContext))
    }

    /// Removes all unreleased claims as unfinished, and returns how many there were. Later calls remove nothing.
    @discardableResult
    private func removeUnreleased() -> Int {
        let pending = core.withLock { core in
            defer { core.isForciblyReleased = true }
            return core.pendingRemovals
        }
        ClaimRemoval.start(pending.map { removal(of: $0, cleanly: false) })
        _ = markReleased()
        return pending.count
    }

    /// Stops the heartbeats and removes the session observer. The observer is kept while a release is in flight,
    /// because it is what makes a client shutdown wait.
    func stopRenewal() {
        let (observer, monitoredNodes) = core.withLock { core in
            defer { core.heartbeatNodes = [:] }
            return (core.releasesInFlight == 0 ? core.observer.take() : nil, core.heartbeatNodes)
        }
        if let observer { session.removeObserver(observer) }
        for monitoredNode in monitoredNodes.values { session.stopMonitoring(monitoredNode) }
    }
}

extension ClaimedBatch: HeldResource {
    func withHoldState<R: Sendable>(_ body: (inout HoldState<ClaimEvent>) -> R) -> R {
        core.withLock { body(&$0.holdState) }
    }

    func endEarly(_ reason: LossReason) {
        _ = recordLoss(reason)
        finishLoss()
    }

    func recordLoss(_ reason: LossReason) -> Bool {
        core.withLock { core in
            guard core.holdsAnyItem else { return false }
            core.lostItems = core.itemStates.indices.filter { core.itemStates[$0] == .held }
            for index in core.lostItems { core.end(index, as: .lost(reason)) }
            return core.holdState.recordLoss(reason)
        }
    }

    /// Also schedules the removal of the claims for when the lease has ended.
    func finishLoss() {
        let reason = performLossSteps { reason in
            logLoss(of: core.withLock(\.lostItems), reason)
            onRelease(session.delayShutdownForStoppingHolder())
            stopRenewal()
        }
        if let reason { cleanUp(after: reason) { $0.removeUnreleased() } }
    }

    func forceRelease(after limit: Duration) {
        let count = removeUnreleased()
        // The body may have finished in time even though its caller has not released the batch yet.
        guard count > 0, withHoldState(\.bodyStage) != .ended else { return }
        recipe.client.reportLimited(
            .error, "an owner exceeded maximumHold and did not stop; forcibly releasing its batch", context: logContext,
            metadata: [
                "zookeeper.lock.path": "\(path)", "zookeeper.lock.items": "\(count)",
                "zookeeper.lock.limit": "\(limit)",
            ])
    }
}
