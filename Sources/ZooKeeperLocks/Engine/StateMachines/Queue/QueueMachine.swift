import ZooKeeper

/// The way of one contender through the queue, as a pure value: events in, actions out; no clock, no I/O, no
/// concurrency.
///
/// The queue is ZooKeeper's lock recipe (https://zookeeper.apache.org/doc/current/recipes.html#sc_recipes_Locks). Each
/// contender has an ephemeral sequential znode. The one with the lowest number holds the lock, and every other one
/// watches only its predecessor. The znode's name contains a UUID, by which the znode is found again if the answer to
/// its creation is lost (ZOOKEEPER-1262).
///
/// The machine goes beyond the recipe in one point. If a contender knows that nobody but its predecessor is ahead, and
/// watches both the predecessor's node and its own, it needs no further request when the predecessor's node is deleted;
/// see ``Wait``.
///
/// The driver carries out the actions in order, and passes the results back. Events that do not fit the current phase
/// are ignored, because they answer questions that no longer matter.
struct QueueMachine: Sendable {
    /// The contender's znode.
    struct Own: Hashable, Sendable {
        var name: String
        /// The id of the transaction that created the znode. It increases with every grant, whatever happens to the
        /// parent, the leader or the sequence number.
        var czxid: Int64
    }

    /// Why a contender leaves.
    enum Departure: Hashable, Sendable {
        case released
        case timedOut
        case cancelled
        /// The contender wanted the lock only if it was free, and it was not.
        case unavailable
        // Indirect, since every contender reserves space for the departure, and hardly any leaves in this way.
        indirect case failed(RequestFailure, operation: String)
        /// The parent belongs to a semaphore with `found` permits or, if that is `nil`, to no semaphore.
        indirect case disagrees(found: Int?)
        /// The path belongs to stripes with another layout or, if `found` is `nil`, to no stripes.
        indirect case stripesDisagree(expected: StripeLayout, found: StripeLayout?)

        /// The contender wanted permits that it would have waited for in vain.
        indirect case neverGranted(QueueView.DeadEnd)

        static let shuttingDown = Departure.failed(.shuttingDown, operation: "acquire")
    }

    /// The removal of a node.
    struct Removal: Hashable, Sendable {
        var isUnderway: Bool
        var recording: Bool
    }

    /// Stands for all children of the path, where the name of a single one is expected.
    static let allChildren = ""
    /// The step of the listing that a contender requests as it leaves. No other question has this step.
    static let lastLookStep = -1

    // What the contender wants.

    /// Whether to leave rather than wait.
    let onlyIfAvailable: Bool
    /// Whether a ``MultiLockMachine`` takes the places in this queue and in others together. The machine then never
    /// enters by itself.
    let isPlaced: Bool
    let rules: QueueRules
    /// Changes at most once, when a writer becomes a reader.
    var policy: QueuePolicy

    // Where the contender is, and what it has asked.

    private(set) var phase = Phase.idle
    /// Whether there is a connection, as far as the machine has been told. Without one, questions wait for the next
    /// connection, but a caller that gives up does not.
    var isConnected = false
    /// Whether enough of the session's lease is left for a grant, as of the current event.
    var leaseIsValid = true
    /// Increases with every step, so that the answer to an earlier question is recognised as such.
    var step = 0
    /// The number of failures in a row.
    var attempts = 0
    /// The watches of this connection, including those that are not set yet.
    var watches = Watches()
    /// The actions that the current event has led to so far.
    var actions: [Action] = []

    // The contender's own nodes.

    /// A part of the nodes' names that nobody has ever used before.
    var uuid = ""
    /// Whether there may be a second node, because the answer to a creation was lost.
    var mayHaveTwoNodes = false
    /// The own node that nobody is ahead of, or ever will be. Its name is kept, because a second node may be removed
    /// while this one stays.
    var firstNode: ContenderName?
    /// The nodes that have to be removed.
    var strays: [String: Removal] = [:]

    // The queue and its path.

    /// Whether the contender enters without a listing. It needs none if the answer to the creation shows that nobody is
    /// ahead.
    var isVacant = false
    /// Whether the contender had to wait after it entered.
    var hasWaited = false
    var lastLook: QueueView.Ahead?
    /// How many times in a row the parent was created. If it keeps vanishing, the contender gives up.
    var parentAttempts = 0
    /// How many listings in a row have shown that the wait would be in vain.
    var deadEnds: UInt8 = 0
    /// Whether the last head may be recorded in the parent. It may if this library has written the parent's data, and
    /// the path is not a semaphore's. `nil` if nobody has looked.
    var parentIsOurs: Bool?
    /// The number of permits according to the parent, which may be `nil`. The outer `nil` means that nobody has looked.
    var parentPermits: Int??
    /// Why the parent cannot be read.
    @Boxed var parentRefusal: RequestFailure? = nil

    // While the contender holds.

    /// Set while the own node has to be written to, or is being written to.
    var poke: Poke?
    /// The reader's node that is to take the place of the writer's.
    @Boxed var replacement: Replacement? = nil
    /// The latest request to give up that was found in the own node.
    @Boxed var revocation: Revocation? = nil

    // When the contender leaves.

    var departure: Departure?
    /// Whether the callers that wait for the contender were told.
    var hasDeparted = false

    static let maximumParentAttempts = 10
    /// Each is followed by a pause of 20 ms.
    static let maximumDeadEnds = 10

    init(
        onlyIfAvailable: Bool, isPlaced: Bool = false, policy: QueuePolicy = .exclusive, rules: QueueRules = .sound
    ) {
        self.onlyIfAvailable = onlyIfAvailable
        self.isPlaced = isPlaced
        self.policy = policy
        self.rules = rules
    }

    /// Returns whether a node with this name is, or was, created by this attempt to enter.
    func isOwn(_ name: String) -> Bool { ContenderName.isName(name, of: uuid) }

    var isEnded: Bool { if case .ended = phase { true } else { false } }

    /// - Parameter leaseIsValid: Whether enough of the session's lease is left for a new grant.
    mutating func handle(_ event: Event, leaseIsValid: Bool = true) -> [Action] {
        self.leaseIsValid = leaseIsValid
        switch event {
        case .enter(let uuid, let isConnected, let isVacant): enter(uuid, isConnected, isVacant)
        case .placed(let own, let uuid, let isConnected, let listed): placed(own, uuid, isConnected, listed)
        case .created(let result, let isFirst): created(result, isFirst)
        case .listed(let step, let result): if step == self.step { listed(result) } else { lookedOnceMore(result) }
        case .parentsMade(step, let result): parentsMade(result)
        case .watched(let name, let result): watched(name, result)
        case .changed(let name, let kind): changed(name, kind)
        case .revocationRequested(let name, let request): asked(name, request)
        case .looked(let step, let result): if step == self.step { looked(result) } else { keepRefusal(result) }
        case .predecessorYielded(let name): predecessorYielded(name)
        case .poked(let name, let result): poked(name, result)
        case .downgrade: downgrade()
        case .replaced(let name, let result): replaced(name, result)
        case .proved(step, let result): proved(result)
        case .nodeGone(let name): nodeGone(name)
        case .leaseEnded(let reason): leaseEnded(reason)
        case .flushed(step, let result): flushed(result)
        case .nodeRead(step, let result): nodeRead(result)
        case .deleted(let name, let result): deleted(name, result)
        case .paused(let step): paused(step)
        case .connected: connected()
        case .suspended: suspended()
        case .sessionEnded(let code): sessionEnded(code)
        case .giveUp(let departure): giveUp(departure)
        case .patienceEnded: depart()
        case .release: release()
        case .parentsMade, .proved, .flushed, .nodeRead: break
        }
        defer { actions = [] }
        return actions
    }

    mutating func become(_ phase: Phase) {
        self.phase = phase
    }

    // MARK: Steps

    /// Begins a step, and asks what it has to ask. Without a connection, the questions wait for one, in order.
    mutating func begin(_ next: Step) {
        step += 1
        switch next {
        case .enter where isPlaced:
            displace()
        case .enter:
            // The parent may have been replaced in the meantime, by one with other data.
            parentIsOurs = nil
            (parentPermits, parentRefusal) = (nil, nil)
            poke = nil
            phase = .entering(created: nil, listed: nil)
            actions.append(.create(prefix: policy.prefix(uuid: uuid)))
            firstNode = nil
            if !isVacant { list() }
        case .makeParents:
            phase = .makingParents
            actions.append(.makeParents(step: step))
        case .list(let own):
            phase = .listing(own)
            list()
        case .listAndWatch(let own):
            phase = .listing(own)
            watches[Self.allChildren] = .asked
            actions.append(.listAndWatch(step: step))
        case .prove(let own):
            phase = .proving(own)
            actions.append(.prove(own, step: step))
        case .recover(let isSecondLook):
            phase = .recovering(passed: nil, listed: nil, isSecondLook: isSecondLook)
            actions += [.flush(step: step), .list(step: step)]
        case .adopt(let name, let queue):
            phase = .adopting(name: name, queue: queue)
            actions.append(.readNode(name, step: step))
        }
    }

    /// Lists the queue. The parent of a semaphore is read first, until it has told how many permits there are.
    mutating func list() {
        if policy.isCounted, parentPermits == nil { actions.append(.look(step: step)) }
        actions.append(.list(step: step))
    }

    /// Schedules a failed step that may succeed later. It is begun again after a pause, which grows with each failure,
    /// or with the next connection.
    mutating func retryLater(_ next: Step) {
        phase = .stalled(next)
        attempts += 1
        pause(.backOff(attempt: attempts))
    }

    mutating func pause(_ pause: Pause) {
        step += 1
        actions.append(.pause(pause, step: step))
    }

    private mutating func paused(_ step: Int) {
        if step == self.step {
            switch phase {
            case .stalled(let next), .resting(let next): begin(next)
            case .waiting, .held: watchWhatMatters()
            default: break
            }
        }
        pokeIfDue()
        replaceIfDue()
        removeStrays()
    }

    // MARK: Session

    private mutating func connected() {
        isConnected = true
        switch phase {
        case .stalled(let next): begin(next)
        case .waiting(let wait): resume(wait)
        case .front(let own): begin(.list(own))
        case .held: watchWhatMatters()
        default: break
        }
        pokeIfDue()
        replaceIfDue()
        removeStrays()
    }

    private mutating func suspended() {
        isConnected = false
        if !rules.keepsArmsAcrossConnections { watches = Watches() }
        // The clean-up may take as long as the session lasts, and nobody should have to wait for that.
        depart()
    }
}

// MARK: - Phases

extension QueueMachine {
    /// What a contender does next.
    enum Step: Hashable, Sendable {
        case enter
        case makeParents
        case list(Own)
        case listAndWatch(Own)
        case prove(Own)
        case recover(isSecondLook: Bool)
        case adopt(name: String, queue: QueueListing)

        fileprivate var hasPlace: Bool {
            switch self {
            case .list, .listAndWatch, .prove, .adopt: true
            case .enter, .makeParents, .recover: false
            }
        }
    }

    /// Where a contender is on its way. Usually it goes from `idle` to `entering`, to `held` (after `waiting` if
    /// somebody is ahead), to `leaving` and to `ended`.
    enum Phase: Sendable {
        /// Nothing has been asked yet. Next: `entering`, or `ended` if the contender is given up.
        case idle
        /// The node is being created, and the queue is listed right after that. Next: `held` or `proving` if nobody is
        /// in the way, otherwise `waiting` or `front`; `makingParents` if the path is missing; `recovering` if the
        /// answer is lost.
        case entering(created: Result<Own, RequestFailure>?, listed: Result<QueueListing, RequestFailure>?)
        /// The path is being created. Next: `entering`.
        case makingParents
        /// The queue is listed again, because what is known of it is not enough, or too old. Next: as after `entering`.
        case listing(Own)
        /// One particular contender has to go first. Next: `held` or `proving` when it is gone, or `listing` to find
        /// out who is ahead; `entering` if somebody deletes the own node.
        case waiting(Wait)
        /// All contenders ahead hold permits, and any of them may be the next to go. Next: `listing` when somebody
        /// comes or goes.
        case front(Own)
        /// Nobody is ahead, but too little of the lease is left, so a write has to prove the session. Next: `held`.
        case proving(Own)
        /// The lock is held. With `isLost`, the lease is over, but the node may still exist. Next: `leaving` when the
        /// lock is released; `ended` when the node or the session is gone.
        case held(Own, isLost: Bool)
        /// The answer to the creation was lost, and the contender finds out whether there is a node. Next: `adopting`
        /// if there is one, otherwise `entering`.
        case recovering(
            passed: Result<Void, RequestFailure>?, listed: Result<QueueListing, RequestFailure>?, isSecondLook: Bool)
        /// A node of this attempt was found, and is read to see which session it belongs to. Next: as after `entering`.
        case adopting(name: String, queue: QueueListing)
        /// A step has failed that may succeed later. It is begun again after a pause, or with the next connection if
        /// that comes first.
        case stalled(Step)
        /// A step has to wait for the end of a pause, and is begun then.
        case resting(Step)
        /// The nodes are being removed. Next: `ended` when none is left.
        case leaving
        /// The session has expired, and the place in the queue is lost with it. Next: `entering` in the next session.
        case betweenSessions
        /// Nothing of the contender is left.
        case ended

        /// Whether the contender has a place in the queue, and waits.
        var hasPlace: Bool {
            switch self {
            case .listing, .waiting, .front, .proving, .adopting: true
            case .stalled(let step), .resting(let step): step.hasPlace
            case .idle, .entering, .makingParents, .held, .recovering, .leaving, .betweenSessions, .ended: false
            }
        }
    }
}

// MARK: - Events and actions

/// The events that a contender is told of, and the actions that it asks for.
extension QueueMachine {
    enum Event: Sendable {
        /// Enter the queue in the current session. `uuid` was never used before. `isVacant` means that nobody else is
        /// expected in the queue.
        case enter(uuid: String, isConnected: Bool, isVacant: Bool = false)
        /// Begin in a place that somebody else has taken; see ``isPlaced``.
        case placed(Own, uuid: String, isConnected: Bool, Result<QueueListing, RequestFailure>)
        /// The own node was created, or the request has failed. `isFirst` means that it is certain that nobody is
        /// ahead.
        case created(Result<Own, RequestFailure>, isFirst: Bool = false)
        case listed(step: Int, Result<QueueListing, RequestFailure>)
        case parentsMade(step: Int, Result<Void, RequestFailure>)
        /// The node exists, and is watched from now on. The failure `noNode` means that it is gone.
        case watched(String, Result<Void, RequestFailure>)
        /// A watch has fired.
        case changed(String, WatchEvent.Kind)
        /// Somebody has written a request to give up the lock into this node, which is the contender's own.
        case revocationRequested(String, RevocationRequest)
        case looked(step: Int, Result<ParentData, RequestFailure>)
        /// The answer to a write to the own node.
        case poked(String, Result<Void, RequestFailure>)
        /// The writer that holds the lock wants to be a reader from now on.
        case downgrade
        /// The reader's node has taken the place of the writer's, or the request has failed.
        case replaced(String, Result<Void, RequestFailure>)
        /// A holder in the same session has finished, and its node is about to be deleted.
        case predecessorYielded(String)
        case proved(step: Int, Result<Void, RequestFailure>)
        /// This node was found to be gone. It may be an earlier node of the contender, which has another one by now.
        case nodeGone(String)
        /// The lease can no longer be trusted, although no end of the session was reported.
        case leaseEnded(LossReason)
        case flushed(step: Int, Result<Void, RequestFailure>)
        /// `isOurs` means that the node belongs to the current session.
        case nodeRead(step: Int, Result<(czxid: Int64, isOurs: Bool), RequestFailure>)
        case deleted(name: String, Result<Void, RequestFailure>)
        case paused(step: Int)
        case connected
        case suspended
        case sessionEnded(ZooKeeperError.Code)
        case giveUp(Departure)
        /// The caller that has given up or released has waited long enough for the clean-up.
        case patienceEnded
        case release
    }

    enum Action: Hashable, Sendable {
        /// Create the contender's node. A `list` follows without waiting for the answer, unless nobody else is
        /// expected.
        case create(prefix: String)
        case list(step: Int)
        /// List the queue, and watch for contenders that come and go. A change is reported as one of
        /// ``QueueMachine/allChildren``.
        case listAndWatch(step: Int)
        case makeParents(step: Int)
        /// Read a node and watch it. `exists` would not do: it leaves a watch behind on a node that is gone, and
        /// reports nothing about a node that the contender may not read.
        case watch(String)
        /// Read the parent's data.
        case look(step: Int)
        /// Write to the own node without changing its data, so that whoever watches it looks at the queue again.
        case poke(String)
        /// In one transaction: create a reader's node and delete the writer's.
        case replace(String, with: String)
        /// Report the result of a downgrade.
        case tellDowngrade(Result<Own, RequestFailure>)
        /// Make a write that proves that the session lives and that the own node exists.
        case prove(Own, step: Int)
        /// Make a write that changes nothing and that a quorum agrees to. By then, whatever was sent over a lost
        /// connection has been executed, or never will be. (`sync` proves nothing, since even a deposed leader answers
        /// it.)
        case flush(step: Int)
        case readNode(String, step: Int)
        /// Delete a node. `recording` means that the same transaction records it in the parent as the last head.
        case delete(String, recording: Bool)
        /// The body has ended. If the next contender is in the same session, it can be told before the deletion.
        case yield(Own)
        /// Wait, and come back with `paused`.
        case pause(Pause, step: Int)
        // Indirect, since this is several times as large as the others.
        indirect case tellPosition(Own, QueueView)
        case grant(Own)
        /// Tell the holder that its lease is over, although nobody has released it.
        case lose(LossReason)
        /// Tell the holder that it is asked to give up the lock.
        case tellRevocation(RevocationRequest)
        /// Resume the callers that wait for the acquire or the release.
        case depart(Departure, QueueView.Ahead?)
        /// The session is over. Come back with `enter` in the next one.
        case awaitSession
        /// The place in the queue is lost, or there are two of them, and a ``MultiLockMachine`` has to take a new one.
        /// This is the last action.
        case displaced
        /// Report a node that could not be removed. It stays until the session ends.
        case leaveBehind(String, RequestFailure)
        /// Report that the own node may not be written to, so that whoever is behind learns late of free permits.
        case cannotPoke(String, RequestFailure)
        /// Nothing of this contender is left.
        case end
    }

    enum Pause: Hashable, Sendable {
        /// The server was too busy, or something unexpected went wrong. Try again soon, with pauses that grow.
        case backOff(attempt: Int)
        /// Long enough that a request sent over a lost connection can no longer be executed.
        case untilStragglersAreGone
        /// Until another proof can make the lease valid.
        case untilNextProof
    }
}

// MARK: - Watches

extension QueueMachine {
    enum WatchProgress: Hashable, Sendable {
        case asked
        case set
        /// The watch is not allowed, or not possible.
        case refused
    }

    /// The watches of one connection and their progress, by the names of the nodes.
    ///
    /// A contender has three at a time: on its predecessor, on its own node and on the forerunner. A dictionary would
    /// be several times as large, and would need an allocation for each acquire.
    struct Watches: Sendable {
        private var known = InlineBag<(name: String, progress: WatchProgress)>()

        subscript(name: String) -> WatchProgress? {
            get { known.first { $0.name == name }?.progress }
            set {
                known.removeAll { $0.name == name }
                if let newValue { known.add((name, newValue)) }
            }
        }

        /// Keeps only the watches whose names satisfy `condition`.
        mutating func keep(where condition: (String) -> Bool) {
            known.removeAll { !condition($0.name) }
        }

        func forEach(_ body: (_ name: String, _ progress: WatchProgress) -> Void) {
            known.forEach { body($0.name, $0.progress) }
        }
    }
}
