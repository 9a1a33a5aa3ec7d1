import ZooKeeper

/// The state machine that takes one contender through several queues at the same time. Like ``QueueMachine``, it is a
/// pure value that turns events into actions.
///
/// A single transaction creates a znode in every queue, so the transaction ID orders any two contenders the same way in
/// all queues. A contender that is ahead in one queue is ahead in every queue that the two share, which rules out
/// deadlock.
///
/// This holds only if all znodes are created together, while the contender holds none of the locks. A contender that
/// loses its position in one queue therefore leaves all of them, and enters them again at the end with a new
/// transaction. The machines of the individual queues never enter by themselves.
///
/// The contender waits in each queue with a separate ``QueueMachine``, so it looks like an ordinary contender to other
/// clients. It holds the lock once it is at the head of every queue.
///
/// Every queue causes events of its own, so the work for such an event must not depend on the number of queues.
struct MultiLockMachine: Sendable {
    /// The result of the transaction that enters all queues.
    struct Entered: Hashable, Sendable {
        /// The names of the znodes, one for each queue.
        var names: [String]
        /// The ID of the transaction, which all the znodes share, or `nil` if the response was lost.
        var czxid: Int64?
    }

    /// One of the contender's znodes.
    struct Node: Hashable, Sendable {
        var queue: Int
        var name: String
    }

    enum Event: Sendable {
        /// Enter all queues in the current session. `uuid` must never have been used before. `expectsEmptyQueue` is
        /// true if no other contender is expected in any queue.
        case enter(uuid: String, isConnected: Bool, expectsEmptyQueue: Bool = false)
        /// The result of creating the znodes. `isFirst` is true if the contender is known to be first in every queue.
        case created(Result<Entered, RequestFailure>, isFirst: Bool = false)
        case listed(step: Int, queue: Int, Result<QueueListing, RequestFailure>)
        case layoutRead(step: Int, Result<StripeLayout?, RequestFailure>)
        case parentCreated(step: Int, queue: Int, Result<Void, RequestFailure>)
        case czxidRead(step: Int, Result<(czxid: Int64, isOurs: Bool), RequestFailure>)
        case flushed(step: Int, Result<Void, RequestFailure>)
        case verified(step: Int, Result<Void, RequestFailure>)
        case removedAll(Result<Void, RequestFailure>)
        /// ``LeftoverNodes`` has finished with a discarded znode.
        case removed(Node)
        case inQueue(Int, QueueMachine.Event)
        case leaseEnded(LossReason)
        case paused(step: Int)
        case connected
        case suspended
        case sessionEnded(ZooKeeperError.Code)
        case giveUp(QueueMachine.ExitReason)
        case foundBusy(queue: Int, QueueView.Ahead)
        case renewal(queue: Int, RenewalEvent)
        case cleanupTimedOut
        case release
    }

    enum Action: Hashable, Sendable {
        /// Create a znode in each queue in one transaction. Unless the queues are expected to be empty, a `list` action
        /// follows without waiting for the response.
        case create(prefix: String)
        /// List all queues.
        case list(step: Int)
        /// Read the stripe layout from the parent of the stripes.
        case readLayout(step: Int)
        /// Create the paths of all queues.
        case createParents(step: Int)
        /// Read the ID of the transaction that created the znode.
        case readCzxid(Node, step: Int)
        /// Send a quorum write that changes nothing. See ``QueueMachine/QueueRequest/flush(step:)``.
        case flush(step: Int)
        /// Leave the znodes of a lost entry that were not found in these queues to ``LeftoverNodes``.
        case abandonCreate(prefix: String, queues: [Int])
        /// Send a quorum write to verify that the session is alive and that all of these znodes exist.
        case verify([Node], step: Int)
        /// Delete the znodes in one transaction. `recording` has the versions of the parents that record the znode as
        /// the last head. `first` lists the queues in which the znode was known to be first.
        case removeAll([Node], recording: [Int: Int32], first: [Int] = [])
        /// Leave a znode that is missing, or whose delete has failed, to ``LeftoverNodes``.
        case discard(Node)
        case inQueue(Int, QueueMachine.Action)
        case pause(QueueMachine.Pause, step: Int)
        case grant([Node], czxid: Int64)
        case lose(LossReason)
        case notifyRevocation(RevocationRequest)
        /// Resume the waiting callers. `queue` is the queue that caused the exit, if a single one did.
        case reportExit(QueueMachine.ExitReason, queue: Int?, QueueView.Ahead?)
        case awaitSession
        case reportOrphan(Node, RequestFailure)
        case end
    }

    enum Step: Hashable, Sendable {
        case enter
        case createParents
        case recover
        case verify
    }

    /// The responses to the reads that are sent together with the entry transaction or the flush.
    struct Listings: Sendable {
        var listed: QueueResponses<QueueListing>
        /// The stripe layout. It is not requested unless the locks are stripes.
        var layout: Result<StripeLayout?, RequestFailure>?

        var all: [Result<QueueListing, RequestFailure>]? { layout == nil ? nil : listed.all }
    }

    enum Phase: Sendable {
        case idle
        /// A step failed with a transient error. It is retried after a back-off or when the session reconnects,
        /// whichever comes first.
        case awaitingRetry(Step)
        /// A step begins when the current pause ends.
        case delayed(Step)
        case entering(created: Result<Entered, RequestFailure>?, Listings)
        case creatingParents(QueueResponses<Void>)
        /// The path of one queue is being renewed. The listings are those that follow a closed ``RenewalGate``.
        case awaitingRenewal(Listings?)
        case readingCzxid(names: [String], Listings)
        case recovering(flushed: Result<Void, RequestFailure>?, Listings)
        /// The contender is waiting in all queues. See ``queues``.
        case waiting
        /// The contender is at the head of all queues, but needs a quorum write because too little of the lease remains
        /// or because some of its znodes may have been deleted.
        case verifying
        /// If `isLost` is true, the lease has ended but some of the znodes may still exist.
        case held(isLost: Bool)
        /// If `isReturning` is true, the contender enters the queues again afterwards.
        case leaving(isReturning: Bool)
        case betweenSessions
        case ended
    }

    /// The number of queues.
    let count: Int
    let onlyIfAvailable: Bool
    /// The layout that the parent of the stripes must have, or `nil` if the locks are not stripes.
    let layout: StripeLayout?
    let injectedBugs: InjectedMultiLockBugs
    let policy: QueuePolicy
    private(set) var phase = Phase.idle
    var uuid = ""
    /// Whether the response to the entry transaction was lost, and the recovery has not finished.
    var isCreateUnresolved = false
    /// Whether the contender enters without listing the queues. No listings are needed if the create response shows
    /// that the contender is first.
    var expectsEmptyQueue = false
    var isConnected = false
    /// Incremented at every step, so that stale responses can be recognized.
    var step = 0
    /// The number of consecutive failures.
    var attempts = 0
    /// The number of consecutive times that missing parents were created.
    var parentAttempts = 0
    var exitReason: QueueMachine.ExitReason?
    /// The queue that caused the exit.
    var exitQueue: Int?
    var hasReportedExit = false
    /// The znodes that still have to be deleted.
    var pendingDeletes: Set<Node> = []
    /// One machine for each queue. The array is empty until all of the contender's znodes are known.
    var queues: [QueueMachine] = []
    /// The name of the contender's znode in each queue.
    var nodeNames: [String] = []
    /// The names of the current entry's znodes, once they are known. Unlike `nodeNames`, they outlast a recovery.
    var enteredNames: [String] = []
    /// Whether the latest listings were requested on the current connection.
    var hasListedInConnection: Bool = false
    /// The highest step number that any previous queue machine reached.
    var lastQueueStep = 0
    /// The queues in which this contender is the head.
    var heads: Set<Int> = []
    /// The queues in which this contender became the head during the current event.
    var newHeads: Set<Int> = []
    /// The queues in which the contender is neither the head nor about to become it.
    var distantQueues: Set<Int> = []
    /// The first queue whose machine has exited.
    var failedQueue: Int?
    /// The queues in which the contender had to wait during its current session, even if it has left since.
    var contendedQueues: Set<Int> = []
    var hasLostPosition = false
    /// The queue whose path must be renewed before the contender enters again.
    var exhaustedQueue: Int?
    var czxid: Int64 = 0
    var leaseIsValid = true
    var lastKnownPosition: (queue: Int, ahead: QueueView.Ahead)?
    var revocation: RevocationRequest?
    var actions: [Action] = []

    init(
        count: Int, onlyIfAvailable: Bool, policy: QueuePolicy = .exclusive, layout: StripeLayout? = nil,
        injectedBugs: InjectedMultiLockBugs = .none
    ) {
        self.count = count
        self.onlyIfAvailable = onlyIfAvailable
        self.policy = policy
        self.layout = layout
        self.injectedBugs = injectedBugs
    }

    var isEnded: Bool { if case .ended = phase { true } else { false } }
    var isHeld: Bool { if case .held(isLost: false) = phase { true } else { false } }

    mutating func transition(to phase: Phase) { self.phase = phase }

    /// Removes the phase's listings, so that the caller can change them without a copy. It must then set the phase.
    mutating func takeListings() -> (listings: Listings, phase: (Listings) -> Phase)? {
        let taken: (Listings, (Listings) -> Phase)
        switch phase {
        case .entering(let created, let listings): taken = (listings, { .entering(created: created, $0) })
        case .awaitingRenewal(let listings?): taken = (listings, { .awaitingRenewal($0) })
        case .recovering(let flushed, let listings): taken = (listings, { .recovering(flushed: flushed, $0) })
        default: return nil
        }
        phase = .idle
        return taken
    }

    /// Like ``takeListings()``, for the results of creating the paths.
    mutating func takeCreatedParents() -> QueueResponses<Void>? {
        guard case .creatingParents(let responses) = phase else { return nil }
        phase = .idle
        return responses
    }

    /// Handles an event and returns the actions that the driver must perform, in order.
    ///
    /// - Parameter leaseIsValid: Whether enough of the session's lease remains for a new grant.
    mutating func handle(_ event: Event, leaseIsValid: Bool = true) -> [Action] {
        self.leaseIsValid = leaseIsValid
        newHeads = []
        switch event {
        case .enter(let uuid, let isConnected, let expectsEmptyQueue): enter(uuid, isConnected, expectsEmptyQueue)
        case .created(let result, let isFirst): created(result, isFirst)
        case .listed(self.step, let queue, let result): updateListings { $0.listed.record(result, for: queue) }
        case .layoutRead(self.step, let result): updateListings { $0.layout = result }
        case .parentCreated(self.step, let queue, let result): parentCreated(queue, result)
        case .czxidRead(self.step, let result): czxidRead(result)
        case .flushed(self.step, let result): flushed(result)
        case .verified(self.step, let result): verified(result)
        case .removedAll(let result): removedAll(result)
        case .removed(let node): removed(node)
        case .inQueue(let queue, .listed(QueueMachine.refreshPositionStep, .success(let listing))):
            positionRefreshed(in: queue, listing)
        case .inQueue(let queue, let event): forward(event, to: queue)
        case .leaseEnded(let reason): leaseEnded(reason)
        case .paused(let step): paused(step)
        case .connected: connected()
        case .suspended: suspended()
        case .sessionEnded(let code): sessionEnded(code)
        case .giveUp(let reason): giveUp(reason)
        case .foundBusy(let queue, let position):
            lastKnownPosition = (queue, position)
            if onlyIfAvailable { giveUp(.unavailable) }
        case .renewal(let queue, let event): handleRenewal(event, of: queue)
        case .cleanupTimedOut: reportExit()
        case .release: release()
        // The cases above match only the current step, so these responses are obsolete.
        case .listed, .layoutRead, .parentCreated, .czxidRead, .flushed, .verified: break
        }
        defer { actions = [] }
        return actions
    }

    // MARK: Steps

    mutating func begin(_ next: Step) {
        step += 1
        switch next {
        case .enter:
            resetQueues()
            isCreateUnresolved = false
            enteredNames = []
            exhaustedQueue = nil
            transition(to: .entering(created: nil, emptyListings))
            actions.append(.create(prefix: policy.prefix(uuid: uuid)))
            requestListings()
        case .createParents:
            transition(to: .creatingParents(QueueResponses(count: count)))
            actions.append(.createParents(step: step))
        case .recover:
            resetQueues()
            transition(to: .recovering(flushed: nil, emptyListings))
            actions.append(.flush(step: step))
            requestListings()
        case .verify:
            transition(to: .verifying)
            actions.append(.verify(nodes, step: step))
        }
    }

    /// Enters the queues with another UUID, so that no late request of the previous entry can affect the new znodes.
    mutating func reenter() {
        uuid = RandomUUID.successor(of: uuid)
        if let queue = exhaustedQueue.take() { awaitRenewal(of: queue, czxid: czxid) } else { begin(.enter) }
    }

    private var emptyListings: Listings {
        Listings(listed: QueueResponses(count: count), layout: layout == nil ? .success(nil) : nil)
    }

    private mutating func requestListings() {
        hasListedInConnection = isConnected
        if layout != nil { actions.append(.readLayout(step: step)) }
        if !expectsEmptyQueue { actions.append(.list(step: step)) }
    }

    /// Schedules a retry of a step that failed with a transient error. The retry starts after a back-off that grows
    /// with each failure, or as soon as the session reconnects.
    mutating func retryLater(_ next: Step) {
        transition(to: .awaitingRetry(next))
        attempts += 1
        pause(.backOff(attempt: attempts))
    }

    mutating func pause(_ pause: QueueMachine.Pause) {
        step += 1
        actions.append(.pause(pause, step: step))
    }

    private mutating func paused(_ step: Int) {
        guard step == self.step else { return }
        switch phase {
        case .awaitingRetry(let next), .delayed(let next): begin(next)
        default: break
        }
    }
}

/// Bugs that tests deliberately inject into ``MultiLockMachine``. The simulation must detect each of
/// them. Production code always uses ``none``.
struct InjectedMultiLockBugs: Hashable, Sendable {
    /// Bug: when the contender's znode is deleted from one queue, re-enters only that queue and keeps its positions in
    /// the others.
    var reentersOnlyOneQueue = false
    /// Bug: after a lost entry, deletes the znodes that the listings show, and assumes that there are no others.
    var trustsPartialListings = false
    /// The bugs of each queue's machine.
    var queue: InjectedBugs = .none

    static let none = InjectedMultiLockBugs()
}

// MARK: - Requests and responses

extension MultiLockMachine {
    /// Returns the transaction of ``Action/removeAll(_:recording:first:)``.
    static func deletion(of nodes: [Node], recording: [Int: Int32], in paths: [NodePath]) -> Request {
        .commit(
            nodes.flatMap {
                QueueWrite.deletion(of: $0.name, in: paths[$0.queue], recordingAt: recording[$0.queue])
            })
    }
}

extension MultiLockMachine.Entered {
    init(_ outcomes: [QueueWrite.Outcome]) {
        let nodes = outcomes.compactMap { try? $0.response.own.get() }
        self.init(names: nodes.map(\.name), czxid: nodes.first?.czxid)
    }
}
