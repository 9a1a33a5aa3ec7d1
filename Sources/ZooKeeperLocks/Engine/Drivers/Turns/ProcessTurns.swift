import Locking
import ZooKeeper

/// Drives one ``TurnMachine``: the contender that the tasks of this process share, for one client and path.
///
/// A turn takes one step of the machine under a lock, and the resumption of a task. The servers are asked only when the
/// znode comes and goes.
final class ProcessTurns: Sendable {
    typealias Machine = TurnMachine<TurnWaiter>

    struct State {
        var machine: Machine
        /// The contenders that still have something to report to the machine.
        var contenders: [Int: Contender] = [:]
        /// The turn that is under way in this process.
        var holder: LocalTurn?
        /// The latest request to give up the lock, and the node that it was written to.
        var revocation: (node: Int, event: LeaseEvent)?
        /// The last task that left the line, for each entry that is being withdrawn. It is told when that is done.
        var leaving: [Int: TurnWaiter] = [:]
        var watch: (node: Int, session: Session, id: WatchID)?
        /// Wakes the machine when the linger time may be over.
        var timer: TimerThread.ID?
        /// The znode that was given back last.
        var previous: NodePath?
        /// The last news of the place in the queue, and the node that it was told of.
        var position: (node: Int, told: QueuePosition)?
        /// The latest node that others were ahead of.
        var hasWaited: Int?
        /// Lets locks that are created in the meantime find these turns; `nil` when there is no znode, and none is
        /// wanted.
        var share: Share?
    }

    /// Determines how the znode is created.
    let entrance: QueueEntrance
    let state: Locked<State>
    let start = Uptime.now

    init(_ entrance: QueueEntrance, maxConsecutive: Int, linger: Duration) {
        self.entrance = entrance
        state = Locked(
            State(machine: Machine(maxConsecutive: maxConsecutive, linger: linger.bounded)))
    }

    var now: Duration { Uptime.now - start }

    // MARK: Requests of tasks

    /// Takes a turn if there is one to be had without waiting.
    func take() -> LocalTurn? {
        while true {
            let (turn, work) = state.withLock { state -> (LocalTurn?, [Work]) in
                guard let turn = state.machine.take(), let contender = state.contenders[turn.node] else {
                    return (nil, [])
                }
                return (begin(turn, of: contender, &state), prepare(&state))
            }
            perform(work)
            guard let turn else { return nil }
            // The lease may be over although nobody has been told yet.
            guard turn.contender.lossByNow(nil) != nil else { return turn }
            turn.requestRelease()
        }
    }

    /// Puts a task in the line, or gives it a turn at once.
    ///
    /// - Parameter share: The share of the lock that the task asks for.
    /// - Returns: How many tasks are ahead in this process, if the task does not want to wait for them; otherwise
    ///   `nil`.
    func ask(_ waiter: TurnWaiter, mayWait: Bool, for share: Share) -> Int? {
        let (answer, contender, queued) = step { state -> (Machine.Answer, Contender?, QueuePosition?) in
            let answer = state.machine.ask(waiter, mayWait: mayWait)
            state.share = share
            if case .entering(let node, _) = state.machine.node, let position = state.position, position.node == node {
                return (answer, nil, position.told)
            }
            guard case .held(let node, _) = state.machine.node, let contender = state.contenders[node] else {
                return (answer, nil, nil)
            }
            if case .taken(let turn) = answer {
                waiter.conclude(.granted(begin(turn, of: contender, &state)))
            }
            return (answer, contender, nil)
        }
        switch answer {
        case .taken: break
        case .waits(let ticket, let ahead):
            if let tell = waiter.onPosition, var position = contender?.position(ahead: 0) ?? queued {
                position.ahead += ahead
                tell(position)
            }
            if let departure = waiter.waits(with: ticket) { leave(waiter, ticket, departure) }
            // The tasks in the line are told when a shutdown begins. A task that joins later finds out here.
            leaveIfShuttingDown(waiter)
        case .refused(let ahead): return ahead
        }
        return nil
    }

    private func leaveIfShuttingDown(_ waiter: TurnWaiter) {
        if entrance.client.shutdownEndsWait(isForHolder: waiter.isForHolder) { leave(waiter, .shuttingDown) }
    }

    func leave(_ waiter: TurnWaiter, _ departure: QueueMachine.Departure) {
        if let ticket = waiter.leave(departure) { leave(waiter, ticket, departure) }
    }

    private func leave(_ waiter: TurnWaiter, _ ticket: UInt64, _ departure: QueueMachine.Departure) {
        let now = now
        let leave = step { $0.machine.leave(ticket, at: now) }
        if case .left(_, let ahead) = leave { waiter.conclude(.left(departure, ahead: ahead)) }
    }

    /// Ends a turn.
    ///
    /// - Returns: The contender, if it leaves the queue because of that and no other follows it; otherwise `nil`.
    @discardableResult
    func ended(_ turn: LocalTurn) -> Contender? {
        let node = turn.turn.node
        // A lease that is over is not passed on.
        if let loss = turn.contender.lossByNow(nil) { lost(node, loss) }
        let now = now
        return step { state in
            if state.holder === turn { state.holder = nil }
            state.machine.ended(turn.turn, at: now)
            return state.machine.node == .none ? turn.contender : nil
        }
    }

    /// The znode by which this process holds the lock; `nil` if it does not.
    var heldNode: NodePath? {
        state.withLock { state -> Contender? in
            guard case .held(let node, _) = state.machine.node else { return nil }
            return state.contenders[node]
        }?.node
    }

    /// The contender that waits in the queue for this process; `nil` if there is none.
    var entering: Contender? {
        state.withLock { state in
            guard case .entering(let node, _) = state.machine.node else { return nil }
            return state.contenders[node]
        }
    }

    // MARK: Reports of the contender

    func told(_ node: Int, _ report: Contender.Report) {
        switch report {
        case .happened(let event): happened(event, node)
        case .clientShutsDown:
            step { $0.machine.revoked(node) }
            for waiter in state.withLock(\.machine.line.waiting) { leaveIfShuttingDown(waiter) }
        case .concluded(.granted(let grant)):
            guard let contender = state.withLock({ $0.contenders[node] }) else { return }
            let work = state.withLock { state in
                state.machine.granted(node, czxid: grant.own.czxid, hasWaited: state.hasWaited == node)
                return prepare(&state)
            }
            contender.onLoss { [self] in lost(node, $0) }
            // The contender's machine is still busy with the grant; see ``MachineDriver/post(_:of:)``.
            contender.driver.whenAtRest { [self] in
                perform(work)
                // A shutdown that began in the meantime had no holder to tell.
                if entrance.client.isShuttingDown { step { $0.machine.revoked(node) } }
            }
            if let waiter = state.withLock({ $0.leaving.removeValue(forKey: node) }) {
                // The lock was granted all the same, and is released again.
                state.withLock { _ = $0.contenders.removeValue(forKey: node) }
                waiter.conclude(.departed(waiter.departure ?? .cancelled, contender))
            }
        case .concluded(.departed(let departed)):
            let contender = step { state in
                state.machine.departed(node, isTaken: departed.reason == .unavailable)
                return state.contenders[node]
            }
            let waiter = state.withLock { state in
                state.contenders[node] = nil
                return state.leaving.removeValue(forKey: node)
            }
            if let waiter, let contender { waiter.conclude(.departed(waiter.departure ?? .cancelled, contender)) }
        }
    }

    /// Passes an event of the znode to the turn that is under way at that moment.
    private func happened(_ event: LeaseEvent, _ node: Int) {
        let holder = step { state in
            if event.isLasting {
                state.revocation = (node, event)
                state.machine.revoked(node)
            }
            return state.holder?.turn.node == node ? state.holder : nil
        }
        holder?.tell(event)
    }

    private func lost(_ node: Int, _ reason: LossReason) {
        step { $0.machine.lost(node, reason) }
    }

    func positionTold(_ node: Int, _ position: QueuePosition) {
        let waiters = state.withLock { state in
            let others = position.predecessor == state.previous ? position.ahead - 1 : position.ahead
            if others > 0 { state.hasWaited = node }
            state.position = (node, position)
            return state.machine.line.waiting
        }
        for (index, waiter) in waiters.enumerated() {
            guard let tell = waiter.onPosition else { continue }
            var position = position
            position.ahead += index
            tell(position)
        }
    }

    // MARK: Others in the queue

    func look(_ contender: Contender, _ node: Int) {
        guard let session = contender.session else { return step { $0.machine.lookFailed(node) } }
        let path = entrance.path
        do {
            let id = try session.reserveWatch(on: path, by: .children) { [self] result in
                // The own znode already exists, so somebody else has come. The end of a session is reported separately.
                if case .success = result { step { $0.machine.sawOthers(node) } }
            }
            let isOver = state.withLock { state in
                guard case .held(node, _) = state.machine.node else { return true }
                state.watch = (node, session, id)
                return false
            }
            if isOver { return session.forgetWatch(id) }
            let deadline = ContinuousClock.now + entrance.client.configuration.requestTimeout
            session.submit(.children(path, watch: id), deadline: deadline) { [self] result in
                guard case .success(.children(let names, _)) = result else {
                    return step { $0.machine.lookFailed(node) }
                }
                let isAlone = names.count { ContenderName($0) != nil } <= 1
                step { isAlone ? $0.machine.sawNobody(node) : $0.machine.sawOthers(node) }
            }
        } catch {
            step { $0.machine.lookFailed(node) }
        }
    }
}
