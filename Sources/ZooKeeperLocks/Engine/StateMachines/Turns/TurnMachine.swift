import ZooKeeper

/// The state machine that lets the tasks of one process take turns holding a lock through a single znode. It is a pure
/// value that turns events into actions, with no clock, I/O or concurrency.
///
/// Tasks are served in the order of their requests. The znode is released when no local task needs it any more, or when
/// other processes are waiting and this one has used its share of turns. In the second case, the remaining tasks keep
/// their order and queue again behind the other processes, with a new znode.
///
/// When the znode is granted, the machine does not know whether other processes are waiting. If this process had to
/// wait, it assumes that the others will return. Otherwise it lists the queue once that becomes relevant, without
/// interrupting the turns, and from then on a watch reports new contenders. See ``Contention``.
struct TurnMachine<Waiter: Sendable>: Sendable {
    let maxConsecutive: Int
    let linger: Duration
    let injectedBugs: InjectedTurnBugs
    private(set) var node = Node.none
    private(set) var holder: Turn?
    private(set) var waiters = WaiterQueue<Waiter>()
    /// The ticket of the first waiting task, if that task wants the lock only if it is available and is waiting for the
    /// queue listing to find out.
    private var tryTicket: UInt64?
    /// The turns that have lost their lease but have not ended yet.
    private var lostTurns: Set<Turn> = []
    private var contention = Contention.unknown
    private var hasRequestedListing = false
    /// Whether the znode must be released after the current turn.
    private var isRevoked = false
    private var lastTurn: UInt32 = 0
    private var lastNode = 0
    /// The time since which no local task has held the lock or waited for it.
    private var idleSince = Duration.zero
    /// The time at which ``woken(at:)`` must be called, or `nil` if no call is needed.
    private(set) var wakesAt: Duration?
    private var actions: [Action] = []

    init(maxConsecutive: Int, linger: Duration, firstTurn: UInt32 = 1, injectedBugs: InjectedTurnBugs = .none) {
        self.maxConsecutive = maxConsecutive
        self.linger = linger
        self.injectedBugs = injectedBugs
        beforeFirstTurn = firstTurn - 1
    }

    private let beforeFirstTurn: UInt32

    /// Removes and returns the pending actions, in the order in which they must be performed.
    mutating func takeActions() -> [Action] {
        if actions.isEmpty { return [] }
        defer { actions = [] }
        return actions
    }

    // MARK: Requests from tasks

    /// Starts a turn immediately if the process holds the znode and no local task holds the lock or is waiting for it.
    mutating func take() -> Turn? {
        guard case .held(let node, let czxid) = node, holder == nil, waiters.isEmpty, mayBeginTurn, !mustListFirst
        else {
            return nil
        }
        return begin(node, czxid)
    }

    /// Requests a turn, behind any tasks that are already waiting.
    ///
    /// - Parameter mayWait: Pass `false` if the task wants a turn only if the lock is available now.
    mutating func request(_ waiter: Waiter, mayWait: Bool = true) -> TurnResponse {
        if let turn = take() { return .taken(turn) }
        guard mayWait || mayBeFree else { return .rejected(ahead: localAhead + waiters.count) }
        let ticket = waiters.append(waiter)
        // A `tryTicket` marks the task as one that is rejected if the servers show that the lock is not available.
        switch node {
        case .none: enterQueue(tryTicket: mayWait ? nil : ticket)
        case .held:
            if !mayWait { tryTicket = ticket }
            // Whether the task gets a turn with this znode depends on whether other processes are waiting.
            if contention == .unknown { requestListing() }
        case .entering: break
        }
        return .waits(ticket: ticket, ahead: localAhead + waiters.count - 1)
    }

    /// Removes a task that has stopped waiting.
    mutating func leave(_ ticket: UInt64, at now: Duration) -> LeaveResult {
        let ahead = localAhead
        guard let (waiter, place) = waiters.remove(ticket) else { return .tooLate }
        if tryTicket == ticket { tryTicket = nil }
        // If no task is left to use the znode that is still waiting, the process leaves the servers' queue too.
        if waiters.isEmpty, case .entering(let entry, _) = node, !injectedBugs.leaksQueueEntry {
            node = .none
            actions.append(.withdraw(node: entry, waiter))
            return .withdraws
        }
        lingerIfIdle(at: now)
        return .left(waiter, ahead: ahead + place)
    }

    /// Ends a turn when its body has ended.
    mutating func ended(_ turn: Turn, at now: Duration) {
        let wasLost = lostTurns.remove(turn) != nil
        if wasLost { return actions.append(.release(node: turn.node)) }
        guard holder == turn else { return }
        holder = nil
        advance()
        lingerIfIdle(at: now)
    }

    mutating func woken(at now: Duration) {
        wakesAt = nil
        guard case .held = node, holder == nil, waiters.isEmpty else { return }
        if now - idleSince >= linger { releaseNode() } else { wake() }
    }

    // MARK: Znode events

    /// - Parameter hasWaited: Whether other contenders were ahead in the queue.
    mutating func granted(_ entry: Int, czxid: Int64, hasWaited: Bool) {
        guard case .entering(entry, _) = node else { return actions.append(.release(node: entry)) }
        node = .held(entry, czxid: czxid)
        contention = hasWaited ? .expected(counted: 0) : .unknown
        hasRequestedListing = false
        isRevoked = false
        lastTurn = beforeFirstTurn
        advance()
    }

    /// Handles a queue entry that will not be granted. The failure of a try does not apply to tasks that can wait.
    mutating func entryFailed(_ entry: Int) {
        guard case .entering(entry, let tryTicket) = node else { return }
        node = .none
        guard let tryTicket else { return actions.append(.fail(waiters.removeAll(), node: entry)) }
        if let (waiter, _) = waiters.remove(tryTicket) { actions.append(.fail([waiter], node: entry)) }
        if !waiters.isEmpty { enterQueue(tryTicket: nil) }
    }

    mutating func lost(_ entry: Int, _ reason: LossReason) {
        guard case .held(entry, _) = node else { return }
        if injectedBugs.grantsAfterLoss { return }
        node = .none
        wakesAt = nil
        if let holder {
            // The znode may still exist. Keep it, and so block other contenders, until the turn's body has ended.
            lostTurns.insert(holder)
            actions.append(.lose(holder, reason))
        } else {
            actions.append(.release(node: entry))
        }
        holder = nil
        if !waiters.isEmpty { enterQueue(tryTicket: tryTicket.take()) }
    }

    /// Releases the znode after the current turn, because of a revocation request, a shutdown or an interrupted turn.
    mutating func revoked(_ entry: Int) {
        guard case .held(entry, _) = node else { return }
        isRevoked = true
        advance()
    }

    // MARK: Other contenders

    /// Records that the queue contains no other contender, and that a watch will report new ones.
    mutating func foundNoContenders(_ entry: Int) {
        guard case .held(entry, _) = node, contention == .unknown else { return }
        contention = .absent
        advance()
    }

    /// Records that the queue contains, or may contain, another contender. The process then has a limit of
    /// `maxConsecutive` turns before it must release its znode.
    mutating func foundContenders(_ entry: Int) {
        guard case .held(entry, _) = node else { return }
        switch contention {
        // The contender may have been waiting since the grant, so all turns count towards the limit.
        case .unknown: contention = .present(counted: Int(turnsOnNode))
        case .expected(let counted): contention = .present(counted: counted)
        // The new contender has to wait for the current turn, so that turn counts towards the limit.
        case .absent: contention = .present(counted: holder == nil ? 0 : 1)
        case .present: return
        }
        advance()
    }

    /// Records that the listing failed, so other contenders may exist. If a task wants the lock only if it is
    /// available, it tries again with a new znode.
    mutating func listingFailed(_ entry: Int) {
        guard let ticket = tryTicket, case .held(entry, _) = node, contention == .unknown else {
            return foundContenders(entry)
        }
        tryTicket = nil
        node = .none
        wakesAt = nil
        // Release first, so that the new znode does not find the old one ahead of it.
        actions.append(.release(node: entry))
        enterQueue(tryTicket: ticket)
    }

    // MARK: Turns

    /// The number of turns that have begun with the current znode.
    private var turnsOnNode: UInt32 { lastTurn - beforeFirstTurn }

    /// Whether another turn may begin, based on what is known so far.
    private var mayBeginTurn: Bool {
        guard !isRevoked, lastTurn < .max else { return false }
        switch contention {
        case .unknown, .absent: return true
        case .expected(let counted), .present(let counted):
            return counted < maxConsecutive || injectedBugs.ignoresMaxConsecutive
        }
    }

    /// Whether the queue must be listed before the next turn, because other contenders may already have waited for the
    /// maximum number of turns.
    private var mustListFirst: Bool {
        contention == .unknown && Int(turnsOnNode) >= maxConsecutive
            && !injectedBugs.ignoresMaxConsecutive
    }

    /// Whether only the servers can say if the lock is available. This is the case when the process has no znode, or
    /// may not use its znode until the queue has been listed.
    private var mayBeFree: Bool {
        guard holder == nil, waiters.isEmpty else { return false }
        return switch node {
        case .none: true
        case .entering: false
        case .held: mayBeginTurn && mustListFirst
        }
    }

    /// The number of local tasks that hold the lock, which is 0 or 1.
    private var localAhead: Int { holder == nil ? 0 : 1 }

    private var keepsIdleNode: Bool {
        if case .present = contention, !injectedBugs.lingersDespiteContenders { return false }
        return linger > .zero
    }

    /// Begins the next turn or releases the znode. Does nothing unless the process holds the znode and no turn is in
    /// progress.
    private mutating func advance() {
        guard case .held(let entry, let czxid) = node, holder == nil else { return }
        guard mayBeginTurn else { return releaseNode() }
        guard !waiters.isEmpty else {
            if !keepsIdleNode { releaseNode() }
            return
        }
        if mustListFirst { return requestListing() }
        guard let waiter = waiters.popFirst() else { return }
        tryTicket = nil
        let turn = begin(entry, czxid)
        actions.append(.grant(waiter, turn))
    }

    /// Begins a turn. It counts towards the limit of `maxConsecutive` turns if other processes are waiting or expected,
    /// and also while the queue has not been listed, in which case `turnsOnNode` is the count.
    private mutating func begin(_ entry: Int, _ czxid: Int64) -> Turn {
        if !injectedBugs.reusesFencingToken || lastTurn == 0 { lastTurn += 1 }
        switch contention {
        case .unknown, .absent: break
        case .expected(let counted): contention = .expected(counted: counted + 1)
        case .present(let counted): contention = .present(counted: counted + 1)
        }
        let turn = Turn(node: entry, token: FencingToken(rawValue: czxid, turn: lastTurn))
        holder = turn
        // A listing shows whether other processes are waiting. Most locks are acquired only once, so list the queue
        // only when there is a second turn.
        if contention == .unknown, !waiters.isEmpty || turnsOnNode > 1 { requestListing() }
        return turn
    }

    private mutating func requestListing() {
        guard case .held(let entry, _) = node, !hasRequestedListing else { return }
        hasRequestedListing = true
        actions.append(.listQueue(node: entry))
    }

    /// If no local task holds the lock or is waiting for it, keeps the znode for the linger time or releases it.
    private mutating func lingerIfIdle(at now: Duration) {
        guard case .held = node, holder == nil, waiters.isEmpty else { return }
        guard mayBeginTurn, keepsIdleNode else { return releaseNode() }
        idleSince = now
        requestListing()
        if wakesAt == nil { wake() }
    }

    private mutating func wake() {
        wakesAt = idleSince + linger
        actions.append(.wake(at: idleSince + linger))
    }

    private mutating func releaseNode() {
        guard case .held(let entry, _) = node else { return }
        node = .none
        wakesAt = nil
        // A task that wants the lock only if it is available does not wait for the next znode.
        if let tryTicket = tryTicket.take(), let (waiter, _) = waiters.remove(tryTicket) {
            actions.append(.reject(waiter))
        }
        // Create the new znode before deleting the old one. A process that needs the lock continuously then stays in
        // the queue, where other processes can see it.
        if !waiters.isEmpty, !injectedBugs.strandsWaiters { enterQueue(tryTicket: nil) }
        actions.append(.release(node: entry))
    }

    private mutating func enterQueue(tryTicket: UInt64?) {
        lastNode += 1
        node = .entering(lastNode, tryTicket: tryTicket)
        actions.append(.enter(node: lastNode, onlyIfAvailable: tryTicket != nil))
    }
}

// MARK: - Events and actions

/// The machine's results, actions and state.
extension TurnMachine {
    struct Turn: Hashable, Sendable {
        var node: Int
        var token: FencingToken
    }

    /// The result of requesting a turn.
    enum TurnResponse: Hashable, Sendable {
        case taken(Turn)
        /// The task must wait, and can use `ticket` to stop waiting. `ahead` is the number of local tasks ahead of it,
        /// including the holder.
        case waits(ticket: UInt64, ahead: Int)
        /// The task would have to wait but is not allowed to. `ahead` is the number of local tasks ahead of it,
        /// including the holder.
        case rejected(ahead: Int)
    }

    /// The result of removing a waiting task.
    enum LeaveResult: Sendable {
        /// The task was removed. `ahead` is the number of local tasks that were ahead of it, including the holder.
        case left(Waiter, ahead: Int)
        /// The task was the last waiter. It is notified once the process has left the ZooKeeper queue.
        case withdraws
        /// The task cannot be removed because its turn has already been granted.
        case tooLate
    }

    enum Action: Sendable {
        case grant(Waiter, Turn)
        /// Notify the holder of this turn that its lease has ended. The turn itself ends later.
        case lose(Turn, LossReason)
        /// Enter the queue with a new znode.
        case enter(node: Int, onlyIfAvailable: Bool)
        /// Leave the queue, and then notify this waiter.
        case withdraw(node: Int, Waiter)
        case release(node: Int)
        /// Notify these waiters that the queue entry they were waiting for has failed.
        case fail([Waiter], node: Int)
        /// Notify this waiter, which wanted the lock only if it was available, that another contender wants it.
        case reject(Waiter)
        /// List the queue to check for other contenders, and watch for new ones.
        case listQueue(node: Int)
        /// Call ``woken(at:)`` at this time.
        case wake(at: Duration)
    }

    enum Node: Hashable, Sendable {
        case none
        /// `tryTicket` identifies a task that wants the lock only if it is available.
        case entering(Int, tryTicket: UInt64?)
        case held(Int, czxid: Int64)
    }

    /// What the machine knows about other contenders in the queue.
    enum Contention: Hashable, Sendable {
        /// The queue has not been listed yet. Other contenders may already be waiting, so all turns count towards the
        /// limit.
        case unknown
        /// The process had to wait for other contenders, which may return. All turns count, regardless of who is in the
        /// queue.
        case expected(counted: Int)
        /// No other process is in the queue, and a watch reports new contenders. Turns are not counted.
        case absent
        /// Another contender is in the queue. `counted` is the number of turns that have counted towards the limit.
        case present(counted: Int)
    }
}
