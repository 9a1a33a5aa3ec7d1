import ZooKeeper
import _ZooKeeperMutex

/// Advances the state machine and performs its actions.
extension ProcessTurns {
    /// Work to perform after the state mutex has been unlocked.
    enum Work {
        case grant(Waiter, LocalTurn)
        case lose(LocalTurn, LossReason)
        case enter(Contender)
        case withdraw(Contender, QueueMachine.ExitReason)
        case release(Contender, Watch?, TimerThread.ID?)
        case fail([Waiter], Contender)
        case reject(Waiter)
        case listQueue(Contender, node: Int)
        case wake(at: Duration)
        /// Retains the share until the mutex is unlocked, so that it is never deallocated under the mutex.
        case dropShare(Share)
    }

    typealias Watch = (session: Session, id: WatchID)

    func step<R: Sendable>(_ body: (inout State) -> R) -> R {
        let (result, work) = state.withLock { state in
            let result = body(&state)
            return (result, prepare(&state))
        }
        perform(work)
        return result
    }

    /// Returns the machine's pending actions, resolved to the contenders and turns that they apply to. The caller must
    /// hold the state mutex, so that those cannot change in the meantime.
    func prepare(_ state: inout State) -> [Work] {
        var work = workItems(&state)
        if state.machine.node == .none, let share = state.share.take() { work.append(.dropShare(share)) }
        return work
    }

    /// Takes the machine's actions, and omits those whose contender or turn no longer exists.
    private func workItems(_ state: inout State) -> [Work] {
        state.machine.takeActions().compactMap { action in
            switch action {
            case .grant(let waiter, let turn):
                guard let contender = state.contenders[turn.node] else { return nil }
                return .grant(waiter, begin(turn, of: contender, &state))
            case .lose(_, let reason):
                defer { state.holder = nil }
                return state.holder.map { .lose($0, reason) }
            case .enter(let node, let onlyIfAvailable):
                let contender = contender(node, WaitPlan(sharedAtDepth: state.depth, onlyIfAvailable: onlyIfAvailable))
                state.contenders[node] = contender
                return .enter(contender)
            case .withdraw(let node, let waiter):
                state.leaving[node] = waiter
                return state.contenders[node].map { .withdraw($0, waiter.interruption ?? .cancelled) }
            case .release(let node): return prepareRelease(of: node, &state)
            case .fail(let waiters, let node):
                return state.contenders[node].map { .fail(waiters, $0) }
            case .reject(let waiter): return .reject(waiter)
            case .listQueue(let node): return state.contenders[node].map { .listQueue($0, node: node) }
            case .wake(let due): return .wake(at: due)
            }
        }
    }

    /// Takes the contender of a znode out of the state, together with its watch and the timer, and returns their release.
    private func prepareRelease(of node: Int, _ state: inout State) -> Work? {
        let watch = state.watch?.node == node ? state.watch : nil
        if watch != nil { state.watch = nil }
        // Keep the contender if it still has to notify the last task that stopped waiting.
        let contender =
            state.leaving[node] == nil
            ? state.contenders.removeValue(forKey: node) : state.contenders[node]
        if let contender { state.previous = contender.node }
        // Cancel a timer that is no longer needed, so that it does not retain this object.
        let timer = state.machine.wakesAt == nil ? state.timer : nil
        if timer != nil { state.timer = nil }
        return contender.map { .release($0, watch.map { ($0.session, $0.id) }, timer) }
    }

    func begin(_ turn: Machine.Turn, of contender: Contender, _ state: inout State) -> LocalTurn {
        let revocation = state.revocation?.node == turn.node ? state.revocation?.event : nil
        let local = LocalTurn(turn, of: contender, self, revocation: revocation)
        // The machine can learn of a loss much later than the contender.
        if let loss = contender.withHoldState({ $0.loss }) { _ = local.recordLoss(loss) }
        state.holder = local
        return local
    }

    private func contender(_ node: Int, _ plan: WaitPlan) -> Contender {
        // Capture `self` strongly, because it must receive reports for as long as the contender is in the queue.
        LockTicket(lockQueue, plan) { self.handlePosition(node, $0) }.sharedContender { self.handleReport(node, $0) }
    }

    /// Schedules the machine's only timer. This replaces the earlier one, unless the machine no longer wants to wake at
    /// `due`.
    private func wake(at due: Duration) {
        let timer = TimerThread.shared.schedule(at: start.instant + due) { [self] in
            let now = now
            step { $0.machine.woken(at: now) }
        }
        let obsolete = state.withLock { state -> TimerThread.ID? in
            guard state.machine.wakesAt == due else { return timer }
            defer { state.timer = timer }
            return state.timer
        }
        if let obsolete { TimerThread.shared.cancel(obsolete) }
    }

    func perform(_ work: [Work]) {
        for item in work {
            switch item {
            case .grant(let waiter, let turn): waiter.grant(turn)
            case .lose(let turn, let reason): turn.handleLoss(reason)
            case .enter(let contender): contender.ticket.requestAdmission()
            case .withdraw(let contender, let reason): contender.abandonWait(reason)
            case .release(let contender, let watch, let timer):
                contender.requestRelease()
                if let timer { TimerThread.shared.cancel(timer) }
                if let watch { watch.session.unsubscribe(from: watch.id) }
            case .fail(let waiters, let contender):
                let reason = contender.exitInfo?.reason ?? .cancelled
                for waiter in waiters { waiter.finish(.contenderExited(reason, contender)) }
            case .reject(let waiter): waiter.finish(.left(.unavailable, ahead: 0))
            case .listQueue(let contender, let node): listQueue(contender, node)
            case .wake(let due):
                wake(at: due)
            // This item only had to retain the share until the mutex was unlocked.
            case .dropShare: break
            }
        }
    }
}
