import Logging
import ZooKeeper
import _ZooKeeperMutex

/// The operations that a lease delegates to its contender.
extension Contender: LeaseHolder {
    var contender: Contender { self }

    var grant: (token: FencingToken, time: Uptime)? {
        state.withLock { $0.grant.map { (FencingToken(rawValue: $0.own.czxid), $0.time) } }
    }

    func withHoldState<R: Sendable>(_ body: (inout HoldState<LeaseEvent>) -> R) -> R {
        state.withLock { body(&$0.holdState) }
    }

    /// The instant until which the lease's session is guaranteed to be alive.
    var validUntil: ContinuousClock.Instant {
        let (grant, expiredAt) = state.withLock { ($0.grant, $0.expiredAt) }
        if let expiredAt { return expiredAt.instant }
        guard let grant else { return .now }
        return grant.session.validUntil?.instant ?? grant.time.instant
    }

    /// Returns the reason why the lease was lost, even if that has not been reported yet, or `nil` if it was not lost.
    ///
    /// - Parameter stage: The body's new stage to record, if it has changed.
    func currentLoss(_ stage: BodyStage?) -> LossReason? {
        let (loss, isReleased, session) = state.withLock { state in
            if let stage { state.holdState.bodyStage = stage }
            return (state.holdState.loss, state.holdState.isReleased, state.grant?.session)
        }
        if loss != nil || isReleased { return loss }
        // Check the common case first, because this method runs in inner loops and on every turn within the process.
        if let until = session?.validUntil, Uptime.now < until { return nil }
        // The lease has probably expired. `validUntil` decides that, and also covers a session that reports no lease.
        guard ContinuousClock.now >= validUntil else { return nil }
        // Record the expiry, so that once one caller has seen it, the lease stays expired for all callers.
        endEarly(.leaseExpired)
        return withHoldState(\.loss) ?? .leaseExpired
    }

    func endEarly(_ reason: LossReason) {
        driver.endLease(reason)
        // If another thread is running the machine, the event is only queued. A release must not overtake the loss,
        // which would then be neither logged nor counted. The machine reports it again later, which is harmless.
        if state.withLock({ $0.grant != nil && $0.holdState.loss == nil && !$0.holdState.isReleased }) { lose(reason) }
    }

    /// Notifies the holder that the lease is lost.
    func lose(_ reason: LossReason) {
        // After a pause of the process, the deletion that the end of the session caused can arrive before anything has
        // noticed the expiry.
        handleLoss(reason == .nodeDeleted && validUntil <= .now ? .leaseExpired : reason)
    }

    func finishLoss() {
        // With a shared contender, each turn has its own lease and handles the cleanup after a loss.
        if configuration.turns == nil { finishLossOfLease() } else { performLossSteps() }
    }

    /// Verifies that the lease is held, with one quorum write that checks that the contender's znodes exist.
    ///
    /// The write changes nothing, so it is safe to retry. If the connection is lost before the response arrives, the
    /// write is retried on the next connection until the request timeout passes or the lease ends.
    func verifyHeld() async -> RequestResult {
        guard let session else { return .failure(RequestFailure(.sessionExpired)) }
        let deadline = ContinuousClock.now + client.configuration.requestTimeout
        while true {
            let nodes = nodes
            // While the client is disconnected, the lease can expire long before the request times out.
            let limit = min(deadline, max(validUntil, .now))
            let result = await session.perform(
                .commit(nodes.map { .check($0, version: nil) }), deadline: .firm(at: limit))
            guard case .failure(let failure) = result else { return result }
            if failure.code == .noNode {
                driver.reportMissingNode(nodes[failure.failedOperation ?? 0])
                // A downgrade may have replaced the writer's znode with a reader's. Wait for its response to find out.
                if let downgrade = state.withLock(\.downgrade), await downgrade.valueUnlessCancelled() == nil {
                    return .failure(RequestFailure(.cancelled))
                }
                if self.nodes != nodes { continue }
            }
            let shouldRetry = [.connectionLost, .requestTimedOut].contains(failure.code) && currentLoss(nil) == nil
            guard shouldRetry, ContinuousClock.now < deadline else { return result }
        }
    }

    /// The session that the lease depends on.
    var session: Session? { state.withLock { $0.grant?.session } }

    /// The znode with which the contender holds the lock.
    var node: NodePath { state.withLock { $0.grant?.own }.map { path.appending(unchecked: $0.name) } ?? path }

    /// The contender's znodes, one for each queue.
    var nodes: [NodePath] { [node] + state.withLock { $0.grant?.others ?? [] } }

    /// Downgrades the writer that holds the lock to a reader.
    func downgrade() async -> Result<Void, RequestFailure> {
        let promise = Promise<Result<Void, RequestFailure>>()
        let isFirst = state.withLock { state in
            guard state.downgrade == nil else { return false }
            state.downgrade = promise
            return true
        }
        guard isFirst else {
            return .failure(RequestFailure(.invalidArgument, detail: "a downgrade is already in progress"))
        }
        driver.downgrade()
        // A machine that has ended does not respond to the request, so fail it here.
        if driver.isEnded { completeDowngrade(.failure(RequestFailure(.noNode))) }
        return await promise.value()
    }

    func beginRecording() { state.withLock { $0.recording = .active } }

    func endRecording() {
        let previous = state.withLock { exchange(&$0.recording, with: .idle) }
        if previous == .delayingRelease { requestRelease() }
    }

    /// Releases the lock of a holder that has exceeded `maximumHold`. If its finished work is being recorded, the
    /// release waits for ``endRecording()``, so that the next holder does not repeat that work.
    func forceRelease(after limit: Duration) {
        let isRecording = state.withLock { state in
            state.holdState.isOverdue = true
            if state.recording == .active { state.recording = .delayingRelease }
            return state.recording != .idle
        }
        guard !isRecording, !driver.isEnded else { return }

        let isFirstRelease = requestRelease()
        guard isFirstRelease, withHoldState(\.bodyStage) != .ended else { return }
        client.reportLimited(
            .error, "a holder exceeded maximumHold and did not stop; forcibly releasing the lock", context: logContext,
            metadata: ["zookeeper.lock.path": "\(path)", "zookeeper.lock.limit": "\(limit)"])
    }

    // MARK: Release

    /// Releases the lock once. All callers wait for that same release, unless `awaitsRelease` is `false`.
    func release() async {
        requestRelease()
        // With a shared contender, each turn records the end of its own call.
        if let wait = ticket.crowdedWait, configuration.turns == nil {
            lockQueue.recordEnd(of: wait, in: ticket.queues)
        }
        guard configuration.awaitsRelease else { return }
        // An enclosing body that loses its lease has only the stop margin in which to end, so it stops waiting.
        let enclosingLoss = EnclosingLoss.ofCurrentTask()?.observe { [driver] in driver.cleanupTimedOut() }
        defer { enclosingLoss?.end() }
        await withUnsafeContinuation { waiter in
            let isComplete = state.withLock { state in
                if !state.isReleaseComplete { state.releaseWaiters.add(waiter) }
                return state.isReleaseComplete
            }
            if isComplete { waiter.resume() }
        }
    }

    /// Starts the release. Returns `false` if it has already been started.
    @discardableResult
    func requestRelease() -> Bool {
        // Mark the lease as released first, because deleting the znode can take longer than the lease lasts.
        guard markReleased() else { return false }
        if let loss = state.withLock({ $0.holdState.loss }) {
            // Keep the time of an expiry, because the session's lease may be extended again.
            let end = Uptime(validUntil)
            if end <= .now { state.withLock { $0.expiredAt = end } }
            // The holder is stopped before the machine is notified, and a lost holder must not record itself as the last head.
            driver.endLease(loss)
        }
        driver.release()
        return true
    }

    func resumeReleaseWaiters() {
        let waiters = state.withLock { state in
            state.isReleaseComplete = true
            defer { state.releaseWaiters = InlineBag() }
            return state.releaseWaiters
        }
        waiters.forEach { $0.resume() }
    }
}

/// Support for a contender that the tasks of a process share.
extension Contender {
    /// Returns the position of a task that waits behind `ahead` other tasks while this process holds the lock. The
    /// fencing token has no turn number, because the task's turn is not known yet.
    func position(ahead: Int) -> QueuePosition {
        let czxid = state.withLock { $0.grant?.own.czxid } ?? 0
        return QueuePosition(node: node, fencingToken: FencingToken(rawValue: czxid), ahead: ahead, predecessor: nil)
    }
}
