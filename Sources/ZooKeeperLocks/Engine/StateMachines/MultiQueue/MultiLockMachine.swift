import ZooKeeper

/// The way of one contender through several queues at once. Like ``QueueMachine``, this is a pure value: events in,
/// actions out.
///
/// One transaction creates a node in every queue. So a single number, the id of the transaction, orders two contenders
/// in the same way in all queues. Whoever is ahead in one queue is ahead in all queues that the two have in common, and
/// contenders never wait for each other in a circle.
///
/// This is true only if all nodes are created together, while nothing is held. So a contender that loses its place in
/// one queue gives up its places in all of them, and a new transaction takes all places again, at the end. The machine
/// of a single queue is *placed*, and never enters by itself.
///
/// The contender waits in each queue with a ``QueueMachine`` of its own, so others in the queue see a contender like
/// any other. It holds the lock when it is at the head of every queue.
struct MultiLockMachine: Sendable {
    /// What the transaction that enters all queues has created.
    struct Entered: Hashable, Sendable {
        /// The names of the nodes, one in each queue.
        var names: [String]
        /// The id of the transaction, which all nodes have in common; `nil` if the answer did not contain it.
        var czxid: Int64?
    }

    /// One of the contender's znodes.
    struct Node: Hashable, Sendable {
        var queue: Int
        var name: String
    }

    enum Event: Sendable {
        /// Enter all queues in the current session. `uuid` was never used before. `isVacant` means that nobody else is
        /// expected in any queue.
        case enter(uuid: String, isConnected: Bool, isVacant: Bool = false)
        /// The nodes were created, or the request has failed. `isFirst` means that it is certain that nobody is ahead
        /// in any queue.
        case created(Result<Entered, RequestFailure>, isFirst: Bool = false)
        case listed(step: Int, queue: Int, Result<QueueListing, RequestFailure>)
        case looked(step: Int, Result<StripeLayout?, RequestFailure>)
        case parentMade(step: Int, queue: Int, Result<Void, RequestFailure>)
        case identified(step: Int, Result<(czxid: Int64, isOurs: Bool), RequestFailure>)
        case flushed(step: Int, Result<Void, RequestFailure>)
        case proved(step: Int, Result<Void, RequestFailure>)
        case removedAll(Result<Void, RequestFailure>)
        case removed(Node, Result<Void, RequestFailure>)
        /// An event in one queue.
        case inQueue(Int, QueueMachine.Event)
        case nodeGone(Node)
        case leaseEnded(LossReason)
        case paused(step: Int)
        case connected
        case suspended
        case sessionEnded(ZooKeeperError.Code)
        case giveUp(QueueMachine.Departure)
        case patienceEnded
        case release
    }

    enum Action: Hashable, Sendable {
        /// Create a node in each queue, in one transaction. A `list` follows without waiting for the answer, unless
        /// nobody else is expected.
        case create(uuid: String)
        /// List all queues.
        case list(step: Int)
        /// Read the data of the path above the stripes, which describes them.
        case look(step: Int)
        /// Create the paths of all queues.
        case makeParents(step: Int)
        /// Find out the id of the transaction that created the node.
        case identify(Node, step: Int)
        /// Make a write that changes nothing and that a quorum agrees to; see ``QueueMachine/Action/flush(step:)``.
        case flush(step: Int)
        /// Make a write that proves that the session lives and that all these nodes exist.
        case prove([Node], step: Int)
        /// Delete the nodes in one transaction. `recording` lists the queues in whose parents the node is recorded as
        /// the last head, and `first` those in which nobody was ahead.
        case removeAll([Node], recording: [Int], first: [Int] = [])
        case remove(Node)
        /// An action of the machine of one queue.
        case inQueue(Int, QueueMachine.Action)
        case pause(QueueMachine.Pause, step: Int)
        case grant([Node], czxid: Int64)
        case lose(LossReason)
        case tellRevocation(RevocationRequest)
        /// `queue` is the one that the reason concerns, if it concerns a single one.
        case depart(QueueMachine.Departure, queue: Int?, QueueView.Ahead?)
        case awaitSession
        case leaveBehind(Node, RequestFailure)
        case end
    }

    enum Step: Hashable, Sendable {
        case enter
        case makeParents
        case recover(isSecondLook: Bool)
        case prove
    }

    /// The answers to what is asked together with the entry, or with the flush.
    struct Look: Sendable {
        var listed: [Result<QueueListing, RequestFailure>?]
        /// Not requested if there are no stripes.
        var layout: Result<StripeLayout?, RequestFailure>?

        var all: [Result<QueueListing, RequestFailure>]? {
            let all = listed.compactMap { $0 }
            return layout != nil && all.count == listed.count ? all : nil
        }
    }

    enum Phase: Sendable {
        case idle
        /// A step has failed that may succeed later. It is begun again after a pause, or with the next connection if
        /// that comes first.
        case stalled(Step)
        /// A step has to wait for the end of a pause.
        case resting(Step)
        case entering(created: Result<Entered, RequestFailure>?, Look)
        case makingParents([Result<Void, RequestFailure>?])
        case identifying(names: [String], Look)
        case recovering(passed: Result<Void, RequestFailure>?, Look, isSecondLook: Bool)
        /// The contender waits in all queues; see ``queues``.
        case waiting
        /// The contender is at the head of all queues, but too little of the lease is left, or it is not certain that
        /// all nodes still exist.
        case proving
        /// `isLost` means that the lease is over, while some of the nodes may still exist.
        case held(isLost: Bool)
        /// `isReturning` means that the contender enters again afterwards.
        case leaving(isReturning: Bool)
        case betweenSessions
        case ended
    }

    /// The number of queues.
    let count: Int
    let onlyIfAvailable: Bool
    /// The layout that the path above the stripes has to have; `nil` if the locks are not stripes.
    let layout: StripeLayout?
    let rules: MultiLockRules
    let policy: QueuePolicy
    private(set) var phase = Phase.idle
    var uuid = ""
    /// Whether the contender enters without listings. It needs none if the answer to the creation shows that nobody is
    /// ahead.
    var isVacant = false
    var isConnected = false
    /// Increases with every step, so that the answer to an earlier question is recognised as such.
    var step = 0
    /// The number of failures in a row.
    var attempts = 0
    /// How many times in a row missing parents were created.
    var parentAttempts = 0
    var departure: QueueMachine.Departure?
    /// The queue that the departure concerns.
    var culprit: Int?
    var hasDeparted = false
    /// The nodes that have to be removed, and whether the removal of each is under way.
    var strays: [Node: Bool] = [:]
    /// The machine of each queue, from the moment when all places are known.
    var queues: [QueueMachine] = []
    /// The name of the contender's node in each queue.
    var places: [Int: String] = [:]
    /// The largest step that any earlier machine of a queue has reached.
    var lastQueueStep = 0
    /// The queues that this contender is at the head of.
    var heads: Set<Int> = []
    /// The queues in which the current event has shown that.
    var newHeads: Set<Int> = []
    var isDisplaced = false
    var czxid: Int64 = 0
    var leaseIsValid = true
    var lastLook: (queue: Int, ahead: QueueView.Ahead)?
    var revocation: RevocationRequest?
    var actions: [Action] = []

    init(
        count: Int, onlyIfAvailable: Bool, policy: QueuePolicy = .exclusive, layout: StripeLayout? = nil,
        rules: MultiLockRules = .sound
    ) {
        self.count = count
        self.onlyIfAvailable = onlyIfAvailable
        self.policy = policy
        self.layout = layout
        self.rules = rules
    }

    var isEnded: Bool { if case .ended = phase { true } else { false } }
    var isHeld: Bool { if case .held(isLost: false) = phase { true } else { false } }

    mutating func become(_ phase: Phase) { self.phase = phase }

    /// - Parameter leaseIsValid: Whether enough of the session's lease is left for a new grant.
    mutating func handle(_ event: Event, leaseIsValid: Bool = true) -> [Action] {
        self.leaseIsValid = leaseIsValid
        newHeads = []
        switch event {
        case .enter(let uuid, let isConnected, let isVacant): enter(uuid, isConnected, isVacant)
        case .created(let result, let isFirst): created(result, isFirst)
        case .listed(step, let queue, let result): looked { $0.listed[queue] = result }
        case .looked(step, let result): looked { $0.layout = result }
        case .parentMade(step, let queue, let result): parentMade(queue, result)
        case .identified(step, let result): identified(result)
        case .flushed(step, let result): flushed(result)
        case .proved(step, let result): proved(result)
        case .removedAll(let result): removedAll(result)
        case .removed(let node, let result): removed(node, result)
        case .inQueue(let queue, let event): pass(event, to: queue)
        case .nodeGone(let node): nodeGone(node)
        case .leaseEnded(let reason): leaseEnded(reason)
        case .paused(let step): paused(step)
        case .connected: connected()
        case .suspended: suspended()
        case .sessionEnded(let code): sessionEnded(code)
        case .giveUp(let departure): giveUp(departure)
        case .patienceEnded: depart()
        case .release: release()
        case .listed, .looked, .parentMade, .identified, .flushed, .proved: break
        }
        defer { actions = [] }
        return actions
    }

    // MARK: Steps

    mutating func begin(_ next: Step) {
        step += 1
        switch next {
        case .enter:
            forgetPlaces()
            become(.entering(created: nil, blank))
            actions.append(.create(uuid: uuid))
            look()
        case .makeParents:
            become(.makingParents(Array(repeating: nil, count: count)))
            actions.append(.makeParents(step: step))
        case .recover(let isSecondLook):
            forgetPlaces()
            become(.recovering(passed: nil, blank, isSecondLook: isSecondLook))
            actions.append(.flush(step: step))
            look()
        case .prove:
            become(.proving)
            actions.append(.prove(nodes, step: step))
        }
    }

    private var blank: Look {
        Look(listed: Array(repeating: nil, count: count), layout: layout == nil ? .success(nil) : nil)
    }

    private mutating func look() {
        if layout != nil { actions.append(.look(step: step)) }
        if !isVacant { actions.append(.list(step: step)) }
    }

    /// Schedules a failed step that may succeed later. It is begun again after a pause, which grows with each failure,
    /// or with the next connection.
    mutating func retryLater(_ next: Step) {
        become(.stalled(next))
        attempts += 1
        pause(.backOff(attempt: attempts))
    }

    mutating func pause(_ pause: QueueMachine.Pause) {
        step += 1
        actions.append(.pause(pause, step: step))
    }

    private mutating func paused(_ step: Int) {
        if step == self.step {
            switch phase {
            case .stalled(let next), .resting(let next): begin(next)
            default: break
            }
        }
        removeStrays()
    }
}

/// The rules that prevent deadlocks. Only ``sound`` is ever used. The simulation breaks a rule, and has to notice the
/// consequences.
struct MultiLockRules: Hashable, Sendable {
    /// Whether a contender whose node was removed from one queue enters only that queue again, and keeps its places in
    /// the others.
    var reentersAlone = false

    static let sound = MultiLockRules()
}

// MARK: - Requests and responses

extension MultiLockMachine {
    /// What a machine for several queues asks the servers; see ``QueueMachine/Question``.
    enum Question: Hashable, Sendable {
        /// A question of the machine of one queue.
        case inQueue(Int, QueueMachine.Question)
        case create(uuid: String)
        case list(step: Int, queue: Int)
        case makeParent(step: Int, queue: Int)
        case identify(Node, step: Int)
        case flush(step: Int)
        case prove([Node], step: Int)
        case removeAll([Node], recording: [Int])
        case remove(Node)
    }
}

extension MultiLockMachine.Question {
    /// Returns the request that asks the question.
    ///
    /// - Parameter paths: The paths of the queues, in order.
    func request(on paths: [NodePath], _ policy: QueuePolicy, _ writing: QueueMachine.Writing) -> Request {
        func path(_ node: MultiLockMachine.Node) -> NodePath { paths[node.queue].appending(unchecked: node.name) }
        switch self {
        case .inQueue(let queue, let question): return question.request(on: paths[queue], writing)
        case .create(let uuid):
            let operations = MultiLockMachine.entry(
                paths, uuid: uuid, policy: policy, record: writing.record, acl: writing.acl)
            // The answer to a single creation tells more than the answer to a transaction.
            if operations.count == 1, case .create(let path, let data, let mode, let acl) = operations[0] {
                return .create(path, data: data, mode: mode, acl: acl)
            }
            return .commit(operations)
        case .list(_, let queue): return .children(paths[queue], watch: nil)
        case .makeParent(_, let queue):
            return .create(paths[queue], data: ParentData.empty, mode: .container, acl: writing.acl)
        case .identify(let node, _): return .exists(path(node), watch: nil)
        case .flush: return .commit([.check(paths[0], version: nil)])
        case .prove(let nodes, _): return .commit(nodes.map { .check(path($0), version: nil) })
        case .removeAll(let nodes, let recording):
            var operations: [Transaction.Operation] = []
            for node in nodes {
                operations.append(.delete(path(node), version: nil))
                guard recording.contains(node.queue) else { continue }
                operations.append(.set(paths[node.queue], data: ParentData.recording(node.name), version: nil))
            }
            return .commit(operations)
        case .remove(let node): return .delete(path(node), version: nil)
        }
    }

    /// Returns the event that tells the machine the answer.
    ///
    /// - Parameters:
    ///   - session: The id of the session that asked.
    ///   - count: The number of queues.
    ///   - isFirst: Whether it is known that nobody is ahead of the nodes that were created.
    func event(
        _ result: RequestResult, in session: @autoclosure () -> Int64, count: Int, isFirst: Bool = false
    ) -> MultiLockMachine.Event {
        let done = result.map { _ in }
        switch self {
        case .inQueue(let queue, let question):
            return .inQueue(queue, question.event(result.map { .init($0, in: session()) }, isFirst: isFirst))
        case .create:
            let entered = result.flatMap { reply -> Result<MultiLockMachine.Entered, RequestFailure> in
                MultiLockMachine.Entered(reply, count: count).map { .success($0) } ?? .failure(.unexpectedReply)
            }
            return .created(entered, isFirst: isFirst)
        case .list(let step, let queue):
            let listing = result.flatMap { reply -> Result<QueueListing, RequestFailure> in
                guard case .children(let names, _) = reply else { return .failure(.unexpectedReply) }
                return .success(QueueListing(names))
            }
            return .listed(step: step, queue: queue, listing)
        case .makeParent(let step, let queue): return .parentMade(step: step, queue: queue, done)
        case .identify(_, let step):
            let node = result.flatMap { reply -> Result<(czxid: Int64, isOurs: Bool), RequestFailure> in
                guard case .stat(let stat) = reply else { return .failure(.unexpectedReply) }
                return .success((stat.czxid, stat.ephemeralOwner == session()))
            }
            return .identified(step: step, node)
        case .flush(let step): return .flushed(step: step, done)
        case .prove(_, let step): return .proved(step: step, done)
        case .removeAll: return .removedAll(done)
        case .remove(let node): return .removed(node, done)
        }
    }
}
