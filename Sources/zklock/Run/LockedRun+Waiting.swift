import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

/// The phase until the lock is acquired or the wait times out.
extension LockedRun {
    /// Extra time after the timeout in which the acquire call can report the timeout itself.
    private static let timeoutSlack = Duration.milliseconds(100)
    /// The number of attempts that a nested run makes when waiting could deadlock. A single attempt could fail because
    /// of another contender that is only trying the lock and leaves the queue a moment later.
    private static let nestedAttempts = 10
    private static let retryDelay = Duration.milliseconds(100)
    /// Waits shorter than this are not logged.
    private static let announcementDelay = Duration.milliseconds(500)

    /// Schedules the connection and wait timeouts. `--timeout` covers both connecting and waiting in the queue.
    func scheduleTimeouts() {
        TimerThread.shared.schedule(at: waitStart + plan.connectLimit) { [continuation] in
            continuation.yield(.unreachable)
        }
        if let timeout = plan.timeout, timeout > .zero {
            TimerThread.shared.schedule(at: waitStart + timeout + Self.timeoutSlack) { [continuation] in
                continuation.yield(.waitTimedOut)
            }
        }
        scheduleTick()
    }

    /// Connects and acquires the lock in a separate task, which a signal can cancel.
    mutating func wait() {
        var plan = plan
        // The guardian needs each session's record, so that it can close the session if zklock dies.
        plan.configuration.onNewSession = { [guardian] in guardian.send(.session, texts: [$0.text]) }
        waiter = Task { [plan, guardian, continuation, client, lease, waitStart] in
            do {
                // Release the previous term's lease first. Its znode may still exist and would block the new one.
                await lease?.release()
                let isRejoiningElection = lease != nil
                if isRejoiningElection { guardian.send(.waiting) }
                let client =
                    if let client { client } else {
                        try await ZooKeeperClient.connect(plan.configuration, makeTransport: nil) {
                            continuation.yield(.connecting($0))
                        }
                    }
                continuation.yield(.connected(client))
                // A `--once-per` run needs no lock if the job's state already shows that its command must not start.
                if let skip = await plan.skip(client) {
                    continuation.yield(.periodSkipped(skip))
                    return
                }
                var plan = plan
                // If waiting could deadlock with an enclosing run, try the lock several times instead.
                let onlyTries = try await NestedLock.check(plan, client)
                if onlyTries { plan.timeout = .zero }
                let monitor = Self.monitorNesting(plan, client, continuation)
                defer { monitor?.cancel() }
                for attempt in 1... {
                    do {
                        let lease = try await plan.acquire(client, since: waitStart) {
                            continuation.yield(.position($0))
                        }
                        continuation.yield(.acquired(lease))
                        return
                    } catch LockError.timedOut where onlyTries {
                        guard attempt < Self.nestedAttempts else { throw NestedLock.deadlockError(at: plan.path) }
                        try await Task.sleep(for: Self.retryDelay)
                    }
                }
            } catch {
                continuation.yield(.failed(error))
            }
        }
        lease = nil
    }

    /// Starts a task that reports when an enclosing run blocks the wait for a permit.
    private static func monitorNesting(
        _ plan: RunPlan, _ client: ZooKeeperClient, _ feed: AsyncStream<Event>.Continuation
    ) -> Task<Void, Never>? {
        guard case .permits = plan.mode, plan.timeout != .zero else { return nil }
        // Shorten the grace period for a short timeout, so that the timeout's message can name the cause.
        let grace = min(NestedLock.grace, plan.timeout.map { $0 / 4 } ?? NestedLock.grace)
        return Task {
            let isBlocked = await NestedLock.detectSelfDeadlock(at: plan.path, client, grace: grace) { _ in .permits(1)
            }
            if isBlocked { feed.yield(.blockedByEnclosingRun) }
        }
    }

    /// Fails the run if it has no timeout. With a timeout it keeps waiting, because the enclosing run may exit in time.
    mutating func handleSelfDeadlock() -> RunOutcome? {
        guard lease == nil, interruption == nil else { return nil }
        isBlockedByEnclosingRun = true
        guard plan.timeout == nil else { return nil }
        let remedy = "remove the inner zklock, or set --timeout if the enclosing command does not wait for this one"
        reporter.error("\(LockError.wouldDeadlock(plan.path, "\(NestedLock.noPermitMessage): \(remedy)"))")
        return RunOutcome(.failed)
    }

    mutating func handleConnected(_ client: ZooKeeperClient) {
        guard self.client == nil else { return }
        self.client = client
        isConnected = true
        guardian.send(.ready)
        reporter.detail("connected to \(client.connectedServer ?? "?"), session timeout \(client.sessionTimeout.brief)")
        if let warning = plan.warning(granted: client.sessionTimeout) { reporter.error(warning) }
    }

    /// Records the position in one queue. With several locks, the messages describe the first one that is unavailable.
    mutating func handlePosition(_ position: QueuePosition) {
        positions[position.node.parent ?? plan.path] = position
        let blocked = plan.paths.compactMap { positions[$0] }.first { $0.ahead > 0 } ?? position
        let previousPath = awaitedPath
        ownNode = blocked.node
        ahead = blocked.ahead
        // `awaitedPath` follows `ownNode`. If it has changed, the observer and its snapshot are of the wrong queue.
        if awaitedPath != previousPath {
            queueObserver?.cancel()
            queueObserver = nil
            queue = nil
        }
        guard lease == nil, blocked.ahead > 0 else { return }
        if position.ahead > 0 { reporter.detail("\(position.ahead) ahead of \(position.node)") }
        observeQueue()
    }

    var awaitedPath: NodePath { ownNode?.parent ?? plan.path }

    /// Starts following the queue to update the status line on a terminal. Without a terminal, reads the queue once for
    /// a log message.
    mutating func observeQueue() {
        guard plan.reporter.level != .silent, queueObserver == nil, let client else { return }
        queueObserver = Task { [path = awaitedPath, continuation, isLive = reporter.isLive] in
            do {
                guard isLive else {
                    try await Task.sleep(for: Self.announcementDelay)
                    continuation.yield(.queue(try await client.queue(of: path)))
                    return
                }
                let states = Task { for await state in client.states { continuation.yield(.state(state)) } }
                defer { states.cancel() }
                for try await queue in client.queueChanges(of: path) { continuation.yield(.queue(queue)) }
            } catch {
                // The status line just stops updating. The acquire call reports the underlying error.
            }
        }
    }

    /// Schedules the once-a-second update of the elapsed time in the status line.
    func scheduleTick() {
        guard reporter.isLive, lease == nil else { return }
        TimerThread.shared.schedule(at: .now + .seconds(1)) { [continuation] in continuation.yield(.tick) }
    }

    func showWaiting() {
        guard lease == nil else { return }
        let waited = ContinuousClock.now - waitStart
        if !isConnected {
            reporter.show(
                WaitingLine.text(plan.path, withoutConnectionTo: plan.configuration.servers, waited: waited))
        } else if let queue {
            reporter.show(WaitingLine.text(queue, own: ownNode, waited: waited))
        }
    }

    mutating func announce() {
        guard lease == nil, !reporter.mayDraw, !isAnnounced, let queue, queue.ahead(of: ownNode ?? plan.path) != 0,
            ContinuousClock.now - waitStart >= Self.announcementDelay
        else { return }
        isAnnounced = true
        // Waiting for another machine's run of a period is routine, and cron would send an email for this line.
        let line = WaitingLine.announcement(queue)
        if plan.firing == nil { reporter.error(line) } else { reporter.detail(line) }
    }

    // MARK: Failure to acquire the lock

    /// Reports a failed wait. Returns `nil` if a `--once-per` run must first check what the holder is running.
    mutating func handleFailure(_ error: any Error) async -> RunOutcome? {
        if let interruption { return RunOutcome(signal: interruption) }
        guard case LockError.timedOut(let path, let ahead, let holder) = conflict(explaining: error) ?? error else {
            reporter.error(Remedy.message(for: error))
            // A timeout can also be reported as a session error, for example if no server responded or the servers
            // throttled the requests.
            guard (error as? LockError)?.isTimeout == true else { return RunOutcome(.failed) }
            hasTimedOut = true
            // Such a timeout does not show that another client holds the lock, so it must not count as success.
            return plan.conflictExitCode == 0 ? RunOutcome(.failed) : .exit(plan.conflictExitCode)
        }
        hasTimedOut = true
        let known = if let holder { holder } else { await self.holder(of: path) }
        return notObtained(path, ahead: ahead, holder: known)
    }

    /// Returns the conflict behind a timeout that the library attributes to slow servers, if `--conflict-exit-code 0`
    /// applies to it: the run has seen a contender ahead, and is still connected.
    private func conflict(explaining error: any Error) -> (any Error)? {
        guard plan.conflictExitCode == 0, let error = error as? LockError, error.isTimeout else { return nil }
        guard case .session = error, let ahead, ahead > 0, client?.state == .connected else { return nil }
        return LockError.timedOut(awaitedPath, ahead: ahead, holder: nil)
    }

    /// Reports that the lock was not acquired in time. With `--conflict-exit-code 0`, a conflict counts as success, and
    /// prints nothing unless it leaves a period without a run. A timeout while disconnected never counts as success,
    /// because it is possible that no other client is running the job.
    ///
    /// - Returns: `nil` if a `--once-per` run must first check what the holder is running.
    private mutating func notObtained(_ path: NodePath, ahead: Int?, holder: Holder?) -> RunOutcome? {
        let hasWaited = max(ahead ?? 0, self.ahead ?? 0) > 0
        // A `--try` run gets here only after a response from the servers, so its timeout always means a conflict.
        let isConflict = plan.timeout == .zero || (hasWaited && client?.state == .connected)
        let conflictIsSuccess = plan.conflictExitCode == 0
        if conflictIsSuccess, !isConflict {
            reporter.error("\(LockError.timedOut(plan.path, ahead: nil, holder: nil))")
            return RunOutcome(.failed)
        }
        let error = LockError.timedOut(path, ahead: ahead ?? self.ahead, holder: holder)
        let text = "\(error)" + (isBlockedByEnclosingRun ? "; \(NestedLock.noPermitMessage)" : "")
        if conflictIsSuccess { reporter.detail(text) } else { reporter.error(text) }
        if conflictIsSuccess, let firing = plan.firing, let ledger = try? client.map(plan.ledger) {
            let owner = holder?.owner.map { " by \($0)" } ?? ""
            checkConflict(firing, ledger, description: "the lock \(path) was held\(owner)")
            return nil
        }
        return .exit(plan.conflictExitCode)
    }

    /// Looks up the current holder. A `--try` run has not read the queue yet.
    private func holder(of path: NodePath) async -> Holder? {
        guard plan.timeout == .zero, plan.reporter.level != .silent, let client else { return nil }
        let result = Promise<Holder?>()
        Task {
            let entry = try? await client.queue(of: path).holder
            result.resolve(entry.map { Holder($0) })
        }
        return await result.value(until: .now + .seconds(1), isCancellable: false) ?? nil
    }

    mutating func handleConnectTimeout() -> RunOutcome? {
        guard client == nil else { return nil }
        hasTimedOut = true
        let text = ZooKeeperError.noResponse(
            from: plan.configuration.servers, within: plan.connectLimit.brief, usesTLS: plan.configuration.tls != nil)
        reporter.error("connect: \(connectingClient?.explaining(text) ?? text)")
        return RunOutcome(.failed)
    }

    mutating func handleWaitTimeout() -> RunOutcome? {
        guard lease == nil, client != nil, interruption == nil else { return nil }
        hasTimedOut = true
        let holder = queue?.holder.map { Holder($0) }
        return notObtained(awaitedPath, ahead: ownNode.flatMap { queue?.ahead(of: $0) }, holder: holder)
    }
}
