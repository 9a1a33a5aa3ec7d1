import ZooKeeper

extension ProcessTurns {
    // Not inlined. Otherwise the frame of every acquire, of which ten thousand may wait, would have room for the two
    // kilobytes that only this one needs.

    /// See ``DistributedLock/acquire(timeout:onPosition:file:line:)``.
    ///
    /// - Parameters:
    ///   - share: The share of the lock that the task asks for.
    ///   - entrance: The entrance of that lock, which may have a ``DistributedLock/Options/maximumHold`` of its own.
    @inline(never) func acquire(
        _ share: Share, _ entrance: QueueEntrance, timeout: Duration?, onPosition: (@Sendable (QueuePosition) -> Void)?,
        file: String, line: Int
    ) async throws(LockError) -> Lease {
        try entrance.check(timeout)
        if Task.isCancelled { throw .cancelled(entrance.path) }
        let observed = ObservedWait(entrance)
        if let turn = take() {
            onPosition?(turn.contender.position(ahead: 0))
            if let limit = entrance.configuration.maximumHold { turn.limitHold(to: limit) }
            let lease = Lease(of: turn, token: turn.turn.token, file: file, line: line)
            observed.ended(with: lease, isHandover: false)
            return lease
        }
        do throws(LockError) {
            let lease = try await wait(share, entrance, timeout, onPosition, file, line)
            observed.ended(with: lease, isHandover: true)
            return lease
        } catch {
            observed.ended(with: error)
            throw error
        }
    }

    private func wait(
        _ share: Share, _ entrance: QueueEntrance, _ timeout: Duration?,
        _ onPosition: (@Sendable (QueuePosition) -> Void)?, _ file: String, _ line: Int
    ) async throws(LockError) -> Lease {
        let plan = try WaitPlan(entrance, timeout: timeout)
        defer { plan.end() }
        do throws(LockError) {
            return try await wait(share, entrance, following: plan, onPosition, file, line)
        } catch {
            throw plan.explaining(error)
        }
    }

    private func wait(
        _ share: Share, _ entrance: QueueEntrance, following plan: WaitPlan,
        _ onPosition: (@Sendable (QueuePosition) -> Void)?, _ file: String, _ line: Int
    ) async throws(LockError) -> Lease {
        if entrance.client.shutdownEndsWait(isForHolder: plan.isForHolder) { throw error(.shuttingDown) }
        let (timeout, endsWithService) = (plan.timeout, plan.endsWithService)
        let waiter = TurnWaiter(
            maximumHold: entrance.configuration.maximumHold, isForHolder: plan.isForHolder, onPosition: onPosition)
        if let ahead = ask(waiter, mayWait: timeout != .zero, for: share) {
            throw .timedOut(entrance.path, ahead: ahead, holder: nil)
        }
        if let limit = timeout == .zero ? entrance.client.configuration.requestTimeout : timeout {
            let due = ContinuousClock.now + limit.bounded
            waiter.waits(
                until: TimerThread.shared.schedule(at: due) { [weak self, weak waiter] in
                    if let waiter { self?.leave(waiter, .timedOut) }
                })
        }
        await ServiceShutdown.whileObserved {
            await withTaskCancellationHandler {
                await withUnsafeContinuation { waiter.wait($0) }
            } onCancel: {
                leave(waiter, .cancelled)
            }
        } onShutdown: { [self] in
            if endsWithService { leave(waiter, .shuttingDown) }
        }
        switch waiter.outcome {
        case .granted(let turn): return Lease(of: turn, token: turn.turn.token, file: file, line: line)
        case .left(.timedOut, _) where timeout == .zero: throw entrance.noAnswer(on: entrance.path)
        case .left(let departure, let ahead): throw await error(departure, ahead)
        case .departed(let departure, let contender): throw await error(departure, contender)
        case nil: throw .cancelled(entrance.path)
        }
    }

    /// Returns the error for a task that has left while others of this process go on waiting.
    private func error(_ departure: QueueMachine.Departure, _ localAhead: Int) async -> LockError {
        guard departure == .timedOut else { return error(departure) }
        if let node = heldNode {
            let owner = Owner.current(
                label: entrance.configuration.label, payload: entrance.configuration.payload, takesTurns: true)
            return .timedOut(entrance.path, ahead: localAhead, holder: Holder(node: node, owner: owner))
        }
        guard let contender = entering, let look = contender.driver.lastLook else {
            return .timedOut(entrance.path, ahead: nil, holder: nil)
        }
        let holder = await contender.holder(look, entrance.path)
        return .timedOut(entrance.path, ahead: look.count + localAhead, holder: holder)
    }

    /// Returns the error for a task whose entry into the queue has failed or was withdrawn.
    private func error(_ departure: QueueMachine.Departure, _ contender: Contender) async -> LockError {
        guard contender.departed == nil else { return await contender.error() }
        // The lock was granted when nobody wanted it any more.
        await contender.release()
        return error(departure)
    }

    private func error(_ departure: QueueMachine.Departure) -> LockError {
        switch departure {
        case .failed(let failure, let operation):
            .session(failure.error(operation: operation, path: entrance.path))
        case .timedOut: .timedOut(entrance.path, ahead: 0, holder: nil)
        case .unavailable: .timedOut(entrance.path, ahead: nil, holder: nil)
        default: .cancelled(entrance.path)
        }
    }
}
