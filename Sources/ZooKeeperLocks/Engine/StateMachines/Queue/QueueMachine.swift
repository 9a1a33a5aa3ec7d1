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
