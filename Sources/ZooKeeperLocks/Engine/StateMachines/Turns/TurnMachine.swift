import ZooKeeper

/// The turns that the tasks of a process take with one contender's znode, as a pure value: events in, actions out; no
/// clock, no I/O, no concurrency.
///
/// Tasks are served in the order in which they ask. The znode is given back when no task of this process wants it any
/// more, or when others wait and this process has had its share of turns. The tasks that still wait here then queue
/// again, at the end and in the same order, with another znode.
///
/// When the znode is granted, it is not known whether others wait. If the process had to wait for others, it expects
/// them to come again. Otherwise it looks at the queue when that begins to matter, while the turns go on, and is told
/// of newcomers from then on; see ``Others``.
struct TurnMachine<Waiter: Sendable>: Sendable {
    let maxConsecutive: Int
    let linger: Duration
    let rules: TurnRules
    private(set) var node = Node.none
    private(set) var holder: Turn?
    private(set) var line = WaitingLine<Waiter>()
    /// The ticket of the first task in line, if the task wants the lock only if it is free, and the look at the queue
    /// has yet to tell.
    private var trier: UInt64?
    /// The turns whose lease was lost, and which have not ended yet.
    private var losing: Set<Turn> = []
    private var others = Others.unknown
    private var hasLooked = false
    /// Whether somebody asks the process to give up the lock.
    private var isRevoked = false
    private var lastTurn: UInt32 = 0
    private var lastNode = 0
    /// Since when nobody here has held the lock or waited for it.
    private var idleSince = Duration.zero
    /// When ``woken(at:)`` has to be called; `nil` if it need not be.
    private(set) var wakesAt: Duration?
    private var actions: [Action] = []

    init(maxConsecutive: Int, linger: Duration, firstTurn: UInt32 = 1, rules: TurnRules = .sound) {
        self.maxConsecutive = maxConsecutive
        self.linger = linger
        self.rules = rules
        beforeFirstTurn = firstTurn - 1
    }

    private let beforeFirstTurn: UInt32

    /// Returns the actions to carry out, in this order, and forgets them.
    mutating func takeActions() -> [Action] {
        if actions.isEmpty { return [] }
        defer { actions = [] }
        return actions
    }

    // MARK: Requests of tasks

    /// Takes a turn if the znode is here, and nobody here holds or waits.
    mutating func take() -> Turn? {
        guard case .held(let node, let czxid) = node, holder == nil, line.isEmpty, mayGoOn, !mustLookFirst else {
            return nil
        }
        return begin(node, czxid)
    }

    /// Asks for a turn, at the end of the line.
    ///
    /// - Parameter mayWait: `false` for a task that wants a turn only at once, or if the lock is free.
    mutating func ask(_ waiter: Waiter, mayWait: Bool = true) -> Answer {
        if let turn = take() { return .taken(turn) }
        guard mayWait || mayBeFree else { return .refused(ahead: localAhead + line.count) }
        let ticket = line.append(waiter)
        switch node {
        case .none: enterQueue(trier: mayWait ? nil : ticket)
        case .held:
            if !mayWait { trier = ticket }
            if others == .unknown { look() }
        case .entering: break
        }
        return .waits(ticket: ticket, ahead: localAhead + line.count - 1)
    }

    /// Removes a task that does not want to wait any longer.
    mutating func leave(_ ticket: UInt64, at now: Duration) -> Leave {
        let ahead = localAhead
        guard let (waiter, place) = line.remove(ticket) else { return .tooLate }
        if trier == ticket { trier = nil }
        if line.isEmpty, case .entering(let entry, _) = node, !rules.forgetsEntry {
            node = .none
            actions.append(.withdraw(node: entry, waiter))
            return .withdraws
        }
        rest(at: now)
        return .left(waiter, ahead: ahead + place)
    }

    /// Ends a turn when its body has ended.
    mutating func ended(_ turn: Turn, at now: Duration) {
        if losing.remove(turn) != nil { return actions.append(.giveBack(node: turn.node)) }
        guard holder == turn else { return }
        holder = nil
        goOn()
        rest(at: now)
    }

    mutating func woken(at now: Duration) {
        wakesAt = nil
        guard case .held = node, holder == nil, line.isEmpty else { return }
        if now - idleSince >= linger { giveBack() } else { wake() }
    }

    // MARK: Changes of the znode

    /// - Parameter hasWaited: Whether others were ahead.
    mutating func granted(_ entry: Int, czxid: Int64, hasWaited: Bool) {
        guard case .entering(entry, _) = node else { return actions.append(.giveBack(node: entry)) }
        node = .held(entry, czxid: czxid)
        (others, hasLooked, isRevoked, lastTurn) = (
            hasWaited ? .expected(counted: 0) : .unknown, false, false, beforeFirstTurn
        )
        goOn()
    }

    /// Handles an entry that will not be granted. `isTaken` means that somebody else has the lock, and that the entry
    /// was not meant to wait.
    mutating func departed(_ entry: Int, isTaken: Bool) {
        guard case .entering(entry, let trier) = node else { return }
        node = .none
        guard isTaken, let trier else { return actions.append(.fail(line.removeAll(), node: entry)) }
        if let (waiter, _) = line.remove(trier) { actions.append(.fail([waiter], node: entry)) }
        if !line.isEmpty { enterQueue(trier: nil) }
    }

    mutating func lost(_ entry: Int, _ reason: LossReason) {
        guard case .held(entry, _) = node else { return }
        if rules.grantsAfterLoss { return }
        node = .none
        wakesAt = nil
        if let holder {
            // The znode may still exist, and be in the way of others, until the body of the turn has ended.
            losing.insert(holder)
            actions.append(.lose(holder, reason))
        } else {
            actions.append(.giveBack(node: entry))
        }
        holder = nil
        if !line.isEmpty { enterQueue(trier: trier.take()) }
    }

    /// Gives back the znode after the turn that is under way, because somebody asks for the lock.
    mutating func revoked(_ entry: Int) {
        guard case .held(entry, _) = node else { return }
        isRevoked = true
        goOn()
    }

    // MARK: Others in the queue

    /// Records that nobody else is in the queue, and that newcomers are reported from now on.
    mutating func sawNobody(_ entry: Int) {
        guard case .held(entry, _) = node, others == .unknown else { return }
        others = .none
        goOn()
    }

    /// Records that somebody else is in the queue, or may be.
    mutating func sawOthers(_ entry: Int) {
        guard case .held(entry, _) = node else { return }
        switch others {
        case .unknown: others = .some(counted: Int(lastTurn - beforeFirstTurn))
        case .expected(let counted): others = .some(counted: counted)
        // The newcomer has to wait for the turn that is under way, so that turn counts.
        case .none: others = .some(counted: holder == nil ? 0 : 1)
        case .some: return
        }
        goOn()
    }

    /// Records that the look has failed, so others may be there. A task that wants the lock only if it is free asks
    /// once more, by another znode.
    mutating func lookFailed(_ entry: Int) {
        guard let ticket = trier, case .held(entry, _) = node, others == .unknown else { return sawOthers(entry) }
        trier = nil
        node = .none
        wakesAt = nil
        // The removal comes first, since the new znode must not find the old one ahead of it.
        actions.append(.giveBack(node: entry))
        enterQueue(trier: ticket)
    }

    // MARK: Turns

    /// Whether another turn may begin, as far as is known.
    private var mayGoOn: Bool {
        guard !isRevoked, lastTurn < .max else { return false }
        switch others {
        case .unknown, .none: return true
        case .expected(let counted), .some(let counted): return counted < maxConsecutive || rules.ignoresBound
        }
    }

    /// Whether others may already have waited for as many turns as allowed, so that the process has to look at the
    /// queue.
    private var mustLookFirst: Bool {
        others == .unknown && Int(lastTurn - beforeFirstTurn) >= maxConsecutive && !rules.ignoresBound
    }

    /// Whether only the servers can tell if the lock is free: there is no znode, or none that may be used before the
    /// look at the queue has told.
    private var mayBeFree: Bool {
        guard holder == nil, line.isEmpty else { return false }
        return switch node {
        case .none: true
        case .entering: false
        case .held: mayGoOn && mustLookFirst
        }
    }

    /// The number of tasks that hold the lock in this process: one or none.
    private var localAhead: Int { holder == nil ? 0 : 1 }

    private var keepsIdle: Bool {
        if case .some = others, !rules.lingersOn { return false }
        return linger > .zero
    }

    /// Begins the next turn, or gives back the znode, if the znode is here and no turn is under way.
    private mutating func goOn() {
        guard case .held(let entry, let czxid) = node, holder == nil else { return }
        guard mayGoOn, !line.isEmpty || keepsIdle else { return giveBack() }
        if line.isEmpty { return }
        if mustLookFirst { return look() }
        guard let waiter = line.popFirst() else { return }
        trier = nil
        actions.append(.grant(waiter, begin(entry, czxid)))
    }

    private mutating func begin(_ entry: Int, _ czxid: Int64) -> Turn {
        if !rules.keepsTurn || lastTurn == 0 { lastTurn += 1 }
        switch others {
        case .unknown, .none: break
        case .expected(let counted): others = .expected(counted: counted + 1)
        case .some(let counted): others = .some(counted: counted + 1)
        }
        let turn = Turn(node: entry, token: FencingToken(rawValue: czxid, turn: lastTurn))
        holder = turn
        // Most locks are wanted only once, and then there is no need to look at the queue.
        if others == .unknown, !line.isEmpty || lastTurn - beforeFirstTurn > 1 { look() }
        return turn
    }

    private mutating func look() {
        guard case .held(let entry, _) = node, !hasLooked else { return }
        hasLooked = true
        actions.append(.look(node: entry))
    }

    /// Keeps the znode for the linger time, or gives it back, if nobody here holds or waits.
    private mutating func rest(at now: Duration) {
        guard case .held = node, holder == nil, line.isEmpty else { return }
        guard mayGoOn, keepsIdle else { return giveBack() }
        idleSince = now
        look()
        if wakesAt == nil { wake() }
    }

    private mutating func wake() {
        wakesAt = idleSince + linger
        actions.append(.wake(at: idleSince + linger))
    }

    private mutating func giveBack() {
        guard case .held(let entry, _) = node else { return }
        node = .none
        wakesAt = nil
        if let trier = trier.take(), let (waiter, _) = line.remove(trier) { actions.append(.refuse(waiter)) }
        // The new entry comes before the removal of the old one. So a process that wants the lock all the time is
        // always in the queue, where others see it.
        if !line.isEmpty, !rules.forgetsWaiters { enterQueue(trier: nil) }
        actions.append(.giveBack(node: entry))
    }

    private mutating func enterQueue(trier: UInt64?) {
        lastNode += 1
        node = .entering(lastNode, trier: trier)
        actions.append(.enter(node: lastNode, onlyIfAvailable: trier != nil))
    }
}

// MARK: - Events and actions

/// What the machine is asked, what it answers, and what it keeps in mind.
extension TurnMachine {
    struct Turn: Hashable, Sendable {
        var node: Int
        var token: FencingToken
    }

    /// The answer to a task that asks for a turn.
    enum Answer: Hashable, Sendable {
        case taken(Turn)
        /// The task waits, and leaves with this ticket. `ahead` counts the tasks ahead in this process, including the
        /// one that holds.
        case waits(ticket: UInt64, ahead: Int)
        /// The task would have to wait, and does not want to. `ahead` counts the tasks ahead in this process, including
        /// the one that holds.
        case refused(ahead: Int)
    }

    /// The answer to a task that leaves the line.
    enum Leave: Sendable {
        /// The task has left. `ahead` counts the tasks that were ahead in this process, including the one that holds.
        case left(Waiter, ahead: Int)
        /// The task was the last one, and is to be told when the entry into the queue is withdrawn.
        case withdraws
        /// The task cannot leave: its turn has come.
        case tooLate
    }

    enum Action: Sendable {
        case grant(Waiter, Turn)
        /// Tell the holder of this turn that its lease is over. The turn itself ends later.
        case lose(Turn, LossReason)
        /// Enter the queue with a new znode.
        case enter(node: Int, onlyIfAvailable: Bool)
        /// Leave the queue, and tell this waiter when that is done.
        case withdraw(node: Int, Waiter)
        case giveBack(node: Int)
        /// Tell these waiters that the entry that all of them waited for has failed.
        case fail([Waiter], node: Int)
        /// Tell this waiter, which wanted the lock only if it was free, that somebody else wants it.
        case refuse(Waiter)
        /// Look whether somebody else is in the queue, and watch for newcomers.
        case look(node: Int)
        /// Call ``woken(at:)`` at this time.
        case wake(at: Duration)
    }

    enum Node: Hashable, Sendable {
        case none
        /// `trier` is the ticket of a task that wants the lock only if it is free.
        case entering(Int, trier: UInt64?)
        case held(Int, czxid: Int64)
    }

    /// What the machine knows of others in the queue.
    enum Others: Hashable, Sendable {
        /// Nothing. Others may have come before the process looked, so all turns count.
        case unknown
        /// The process had to wait for others, who may come again. All turns count, whatever the queue looks like.
        case expected(counted: Int)
        /// No other process is in the queue, and a watch reports newcomers. Turns are not counted.
        case none
        /// Somebody else is there. `counted` is the number of turns that have counted.
        case some(counted: Int)
    }
}
