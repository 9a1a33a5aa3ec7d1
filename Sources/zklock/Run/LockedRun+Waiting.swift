import ToolArguments
import ZooKeeper
import ZooKeeperLocks

/// What happens until the lock is obtained, or the time for that is over.
extension LockedRun {
    /// How long after the timeout the wait may still report by itself that its time is over.
    private static let slack = Duration.milliseconds(100)
    /// The number of attempts to get a lock that may not be waited for. A single one could fail because of a contender
    /// that only tries, and is gone a moment later.
    private static let tries = 10
    private static let pause = Duration.milliseconds(100)
    /// A wait that is shorter than this is not announced.
    private static let silence = Duration.milliseconds(500)

    /// Sets the limits. The timeout covers both finding a server and waiting in the queue.
    func setLimits() {
        TimerThread.shared.schedule(at: begin + plan.connectLimit) { [feed] in feed.yield(.unreachable) }
        if let timeout = plan.timeout, timeout > .zero {
            TimerThread.shared.schedule(at: begin + timeout + Self.slack) { [feed] in feed.yield(.overdue) }
        }
        tickLater()
    }

    /// Connects and acquires, in a task that a signal can cancel.
    mutating func wait() {
        waiter = Task { [plan, feed, client, lease, begin] in
            do {
                // The lease of the previous term. Its znode may still be there, ahead of the next one.
                await lease?.release()
                let client = if let client { client } else { try await ZooKeeperClient.connect(plan.configuration) }
                feed.yield(.connected(client))
                await plan.warnIfPathIsOpen(client)
                var plan = plan
                let tries = try await NestedLock.check(plan, client) ? Self.tries : 0
                if tries > 0 { plan.timeout = .zero }
                let monitor = Self.monitorNesting(plan, client, feed)
                defer { monitor?.cancel() }
                for attempt in 1... {
                    do {
                        let lease = try await plan.acquire(client, since: begin) { feed.yield(.position($0)) }
                        return _ = feed.yield(.acquired(lease))
                    } catch LockError.timedOut where tries > 0 {
                        guard attempt < tries else { throw NestedLock.refusal(of: plan) }
                        try await Task.sleep(for: Self.pause)
                    }
                }
            } catch {
                feed.yield(.failed(error))
            }
        }
        lease = nil
    }

    /// Starts a task that reports if a wait for a permit depends on an enclosing run.
    private static func monitorNesting(
        _ plan: RunPlan, _ client: ZooKeeperClient, _ feed: AsyncStream<Event>.Continuation
    ) -> Task<Void, Never>? {
        guard case .permits = plan.share, plan.timeout != .zero else { return nil }
        let grace = min(NestedLock.grace, plan.timeout.map { $0 / 4 } ?? NestedLock.grace)
        return Task {
            let isBlocked = await NestedLock.waitsForItself(at: plan.path, client, grace: grace) { _ in .permits(1) }
            if isBlocked { feed.yield(.waitsForItself) }
        }
    }

    /// Ends a wait without a timeout. Any other wait continues, because the enclosing run may end in time.
    mutating func waitsForItself() -> RunEnding? {
        guard lease == nil, interruption == nil else { return nil }
        isWaitingForItself = true
        guard plan.timeout == nil else { return nil }
        let remedy = "leave out zklock here, or set --timeout if the enclosing command does not wait for this one"
        voice.error("\(LockError.wouldDeadlock(plan.path, "\(NestedLock.lackOfPermits): \(remedy)"))")
        return RunEnding(.failed)
    }

    mutating func connected(_ client: ZooKeeperClient) {
        guard self.client == nil else { return }
        self.client = client
        isConnected = true
        guardian.send(.ready)
        voice.detail("connected to \(client.connectedServer ?? "?"), session timeout \(client.sessionTimeout.brief)")
        if let warning = plan.warning(granted: client.sessionTimeout) { voice.error(warning) }
    }

    /// Follows the queue for a person at a terminal. For a log, reads it once.
    mutating func look() {
        guard plan.voice.level != .silent, onlooker == nil, let client else { return }
        onlooker = Task { [path = plan.path, feed, isLive = voice.isLive] in
            do {
                guard isLive else {
                    try await Task.sleep(for: Self.silence)
                    feed.yield(.queue(try await client.queue(of: path)))
                    return
                }
                let states = Task { for await state in client.states { feed.yield(.state(state)) } }
                defer { states.cancel() }
                for try await queue in client.queueChanges(of: path) { feed.yield(.queue(queue)) }
            } catch {
                // The line is not updated any more. The wait itself reports what is wrong.
            }
        }
    }

    /// Updates the waiting line each second, so that the time on it goes on.
    func tickLater() {
        guard voice.isLive, lease == nil else { return }
        TimerThread.shared.schedule(at: .now + .seconds(1)) { [feed] in feed.yield(.tick) }
    }

    func showWaiting() {
        guard lease == nil else { return }
        let waited = ContinuousClock.now - begin
        if !isConnected {
            voice.show(
                WaitingLine.text(plan.path, withoutConnectionTo: plan.configuration.servers, waited: waited))
        } else if let queue {
            voice.show(WaitingLine.text(queue, own: own, waited: waited))
        }
    }

    mutating func announce() {
        guard lease == nil, !voice.mayDraw, !isAnnounced, let queue, queue.ahead(of: own ?? plan.path) != 0,
            ContinuousClock.now - begin >= Self.silence
        else { return }
        isAnnounced = true
        voice.error(WaitingLine.announcement(queue))
    }

    // MARK: Without a lock

    mutating func failure(_ error: any Error) async -> RunEnding {
        if let interruption { return RunEnding(signal: interruption) }
        guard case LockError.timedOut(_, let ahead, let holder) = error else {
            voice.error("\(error)")
            return RunEnding(.failed)
        }
        isLate = true
        let known = if let holder { holder } else { await self.holder() }
        return notObtained(ahead: ahead, holder: known)
    }

    /// Reports that the lock was not obtained. If the exit status is 0, that counts as a success and needs no message:
    /// cron sends a mail for each line. A wait that ends without servers is never a success, since nobody may be
    /// doing the job.
    private func notObtained(ahead: Int?, holder: Holder?) -> RunEnding {
        let hasWaited = max(ahead ?? 0, self.ahead ?? 0) > 0
        // A run that only tries gets here only by an answer of the servers.
        let isConflict = plan.timeout == .zero || hasWaited && client?.state == .connected
        if plan.conflictExitCode == 0, !isConflict {
            voice.error("\(LockError.timedOut(plan.path, ahead: nil, holder: nil))")
            return RunEnding(.failed)
        }
        let error = LockError.timedOut(plan.path, ahead: ahead ?? self.ahead, holder: holder)
        let text = "\(error)" + (isWaitingForItself ? "; \(NestedLock.lackOfPermits)" : "")
        if plan.conflictExitCode == 0 { voice.detail(text) } else { voice.error(text) }
        return .exit(plan.conflictExitCode)
    }

    /// Finds out who holds the lock. A run that does not wait has not asked for that yet.
    private func holder() async -> Holder? {
        guard plan.timeout == .zero, plan.voice.level != .silent, let client else { return nil }
        let answer = Promise<Holder?>()
        TimerThread.shared.schedule(at: .now + .seconds(1)) { answer.resolve(nil) }
        Task { [path = plan.path] in
            let entry = try? await client.queue(of: path).holder
            answer.resolve(entry.map { Holder($0) })
        }
        return await answer.value()
    }

    mutating func unreachable() -> RunEnding? {
        guard client == nil else { return nil }
        isLate = true
        voice.error(
            "connect: "
                + ZooKeeperError.noAnswer(from: plan.configuration.servers, within: plan.connectLimit.brief))
        return RunEnding(.failed)
    }

    mutating func overdue() -> RunEnding? {
        guard lease == nil, client != nil, interruption == nil else { return nil }
        isLate = true
        let holder = queue?.holder.map { Holder($0) }
        return notObtained(ahead: own.flatMap { queue?.ahead(of: $0) }, holder: holder)
    }
}
