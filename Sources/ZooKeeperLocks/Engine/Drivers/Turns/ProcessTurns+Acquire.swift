import Locking
import ZooKeeper

extension ProcessTurns {
    // Not inlined, because that would add two kilobytes to the async frame of every acquire, including those that do
    // not take turns. Ten thousand of those may be waiting.

    /// See ``DistributedLock/acquire(timeout:onPosition:file:line:)``.
    ///
    /// - Parameters:
    ///   - share: The requested lock's reference to the shared turns.
    ///   - lockQueue: That lock's queue, which can have its own ``DistributedLock/Options/maximumHold``.
    @inline(never) func acquire(
        _ share: Share, _ lockQueue: LockQueue, timeout: Duration?,
        onPosition: (@Sendable (QueuePosition) -> Void)?,
        file: String, line: Int
    ) async throws(LockError) -> Lease {
        try lockQueue.validate(timeout: timeout)
        if Task.isCancelled { throw .cancelled(lockQueue.path) }
        let observed = ObservedWait(lockQueue)
        if let turn = takeTurn() {
            onPosition?(turn.contender.position(ahead: 0))
            if let limit = lockQueue.configuration.maximumHold { turn.limitHold(to: limit) }
            let lease = Lease(of: turn, token: turn.turn.token, file: file, line: line)
            observed.ended(with: lease, isHandover: false)
            return lease
        }
        do throws(LockError) {
            let lease = try await wait(share, lockQueue, timeout, onPosition, file, line)
            // The first turn on a znode waits for the server even if the lock is free.
            observed.ended(with: lease, isHandover: lease.fencingToken.turn != 1 || lease.contender.driver.hasWaited)
            return lease
        } catch {
            observed.ended(with: error, timeout: timeout)
            throw error
        }
    }

    private func wait(
        _ share: Share, _ lockQueue: LockQueue, _ timeout: Duration?,
        _ onPosition: (@Sendable (QueuePosition) -> Void)?, _ file: String, _ line: Int
    ) async throws(LockError) -> Lease {
        let plan = try WaitPlan(lockQueue, timeout: timeout)
        defer { plan.end() }
        do throws(LockError) {
            return try await wait(share, lockQueue, following: plan, onPosition, file, line)
        } catch {
            throw plan.explaining(error)
        }
    }

    private func wait(
        _ share: Share, _ lockQueue: LockQueue, following plan: WaitPlan,
        _ onPosition: (@Sendable (QueuePosition) -> Void)?, _ file: String, _ line: Int
    ) async throws(LockError) -> Lease {
        if lockQueue.client.shutdownEndsWait(isForHolder: plan.isForHolder) { throw error(.shuttingDown) }
        let (timeout, endsWithService) = (plan.timeout, plan.endsWithService)
        if timeout == .zero, heldNode == nil, lockQueue.client.behavior.responseLimit == .zero {
            throw Timeout(path: lockQueue.path).noResponseError(of: lockQueue.client)
        }
        let waiter = TurnWaiter(
            maximumHold: lockQueue.configuration.maximumHold, isForHolder: plan.isForHolder, onPosition: onPosition)
        if plan.caller.depth > 0 { deepen(to: plan.caller.depth) }
        if let ahead = requestTurn(waiter, mayWait: timeout != .zero, for: share) {
            // Unless this process holds the lock, the tasks ahead may only be waiting for the servers.
            guard heldNode == nil else { throw .timedOut(lockQueue.path, ahead: ahead, holder: nil) }
            throw Timeout(path: lockQueue.path, ahead: ahead, wasBlocked: true).error(of: lockQueue.client)
        }
        if let limit = timeout == .zero ? lockQueue.client.behavior.responseLimit : timeout {
            let due = ContinuousClock.now + limit.bounded
            waiter.setTimer(
                TimerThread.shared.schedule(at: due) { [weak self, weak waiter] in
                    if let waiter { self?.leave(waiter, .timedOut) }
                })
        }
        let enclosingLoss = plan.enclosingLoss?.observe { [self] in stopAwaitingWithdrawal(of: waiter) }
        plan.exemptionExpiry?.observe { [self] in leave(waiter, .shuttingDown) }
        await ServiceShutdown.observe {
            await withTaskCancellationHandler {
                await withUnsafeContinuation { waiter.wait($0) }
            } onCancel: {
                leave(waiter, .cancelled)
                enclosingLoss?.notifyAgain()
            }
        } onShutdown: { [self] in
            if endsWithService { leave(waiter, .shuttingDown) }
        }
        switch waiter.outcome {
        case .granted(let turn): return Lease(of: turn, token: turn.turn.token, file: file, line: line)
        case .left(.timedOut, _) where timeout == .zero:
            throw Timeout(path: lockQueue.path, delay: waitingContender?.driver.admissionDelay)
                .noResponseError(of: lockQueue.client)
        case .left(.timedOut, let ahead): throw await timeoutError(behind: ahead, after: waiter.delay)
        case .left(let reason, _): throw error(reason)
        case .contenderExited(let reason, let contender): throw await error(reason, contender, after: waiter.delay)
        case nil: throw .cancelled(lockQueue.path)
        }
    }

    /// Resumes `waiter` if it has stopped waiting for a turn, and only waits for the contender to leave the queue.
    private func stopAwaitingWithdrawal(of waiter: TurnWaiter) {
        let contender = state.withLock { state in
            state.leaving.first { $0.value === waiter }.flatMap { state.contenders[$0.key] }
        }
        contender?.driver.cleanupTimedOut()
    }

    /// Returns the error for a task that timed out while other tasks in this process continue to wait.
    private func timeoutError(behind localAhead: Int, after delay: AdmissionDelay?) async -> LockError {
        var timeout = Timeout(path: lockQueue.path, delay: delay)
        if let node = heldNode {
            let owner = Owner.current(
                label: lockQueue.configuration.label, payload: lockQueue.configuration.payload, takesTurns: true)
            (timeout.ahead, timeout.holder, timeout.wasBlocked) = (localAhead, Holder(node: node, owner: owner), true)
        } else if let contender = waitingContender {
            if case .noRoom(let failure) = contender.driver.admissionDelay { timeout.delay = .noRoom(failure) }
            timeout.delay = timeout.delay ?? contender.driver.admissionDelay
            let position = contender.driver.lastKnownPosition
            timeout.ahead = position.map { $0.count + localAhead }
            timeout.wasBlocked = contender.driver.wasBlocked(at: position)
            timeout.holder = await contender.fetchHolder(position, in: lockQueue.path)
        }
        return timeout.error(of: lockQueue.client)
    }

    /// Returns the error for a task whose contender failed to enter the queue or was withdrawn from it.
    private func error(
        _ reason: QueueMachine.ExitReason, _ contender: Contender, after delay: AdmissionDelay?
    ) async -> LockError {
        guard contender.exitInfo == nil else { return await contender.error(after: delay) }
        // The lock was granted after the last task had stopped waiting.
        await contender.release()
        guard reason == .timedOut else { return error(reason) }
        return Timeout(path: lockQueue.path, ahead: 0, wasBlocked: contender.driver.hasWaited, delay: delay)
            .error(of: lockQueue.client)
    }

    private func error(_ reason: QueueMachine.ExitReason) -> LockError {
        switch reason {
        case .failed(let failure, let operation):
            .session(failure.error(operation: operation, path: lockQueue.path))
        case .unavailable: .timedOut(lockQueue.path, ahead: 1, holder: nil)
        default: .cancelled(lockQueue.path)
        }
    }
}
