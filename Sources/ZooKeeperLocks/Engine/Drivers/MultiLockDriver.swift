import Locking
import ZooKeeper

/// Drives the ``MultiLockMachine`` of a contender that waits in several queues at the same time.
final class MultiLockDriver: MachineDriver {
    typealias Machine = MultiLockMachine

    struct Notes: Sendable {
        /// The registrations of the contender's znodes, which the session checks with its heartbeats.
        var proofs: [Session.ProvenNodeID] = []
        /// The listeners for local handoffs from predecessors in the same session, keyed by znode name. Znodes created
        /// by one transaction can have the same name in several queues.
        var listeners: [String: Announcements.ListenerID] = [:]
    }

    let entrance: QueueEntrance
    let paths: [NodePath]
    let stripes: (path: NodePath, layout: StripeLayout)?
    private let onPosition: (@Sendable (QueuePosition) -> Void)?
    private let core: Locked<DriverCore<MultiLockDriver>>

    init(
        _ lockQueue: QueueEntrance, _ paths: [NodePath], stripes: (path: NodePath, layout: StripeLayout)?,
        onlyIfAvailable: Bool, onPosition: (@Sendable (QueuePosition) -> Void)?
    ) {
        self.entrance = lockQueue
        self.paths = paths
        self.stripes = stripes
        self.onPosition = onPosition
        let machine = MultiLockMachine(
            count: paths.count, onlyIfAvailable: onlyIfAvailable, policy: lockQueue.policy, layout: stripes?.layout)
        core = Locked(DriverCore(machine, Notes()))
    }

    func path(_ node: MultiLockMachine.Node) -> NodePath { paths[node.queue].appending(unchecked: node.name) }

    func withCore<R: Sendable>(_ body: (inout DriverCore<MultiLockDriver>) -> R) -> R { core.withLock { body(&$0) } }

    // MARK: Called by the contender

    /// Reports that a znode no longer exists. The lease is lost if any one of its znodes is deleted.
    func missed(_ node: NodePath) {
        guard let queue = paths.firstIndex(where: { $0 == node.parent }) else { return }
        post(.nodeGone(.init(queue: queue, name: String(node.name))))
    }

    func downgrade() { withCore(\.contender)?.downgraded(.failure(RequestFailure(.invalidArgument))) }
    var lastLook: QueueView.Ahead? { withCore { $0.machine.lastLook?.ahead } }
    var hasWaited: Bool { withCore { $0.machine.queues.contains(where: \.hasWaited) } }

    // MARK: MachineDriver

    func path(ofQueue queue: Int) -> NodePath { paths[queue] }
    func owns(_ name: String) -> Bool { withCore { ContenderName.isName(name, of: $0.machine.uuid) } }
    func defersWatch(on name: String) -> Bool { withCore { $0.machine.isHeld } }

    func meet(_ subscriptions: MultiLockMachine.Needs, insteadOf old: MultiLockMachine.Needs, of entry: Entry) {
        var driverState = withCore(\.notes)
        if subscriptions.predecessors != old.predecessors {
            listen(to: subscriptions.predecessors, entry, &driverState.listeners)
        }
        if subscriptions.provenNode != old.provenNode {
            let previous = driverState.proofs
            driverState.proofs = subscriptions.provenNode.map { startMonitoring($0, of: entry) } ?? []
            for id in previous { entry.session.stopProving(id) }
        }
        withCore { $0.notes = driverState }
    }

    private func startMonitoring(
        _ heartbeatNodes: MultiLockMachine.ProvenNode, of entry: Entry
    ) -> [Session.ProvenNodeID] {
        heartbeatNodes.nodes.map { node in
            guard heartbeatNodes.isHeld else { return entry.session.keepProven(path(node), onEnd: nil) }
            return entry.session.keepProven(path(node), confirmed: configuration.waitsForConfirmedLease) { end in
                switch end {
                case .leaseEnded: entry.post(.leaseEnded(.leaseExpired))
                case .nodeIsGone: entry.post(.nodeGone(node))
                }
            }
        }
    }

    private func listen(to nodes: Set<String>, _ entry: Entry, _ listeners: inout [String: Announcements.ListenerID]) {
        let localHandoff = entry.session.announcements
        for (node, listener) in listeners where !nodes.contains(node) {
            localHandoff.stopListening(listener)
            listeners[node] = nil
        }
        for node in nodes.sorted() where listeners[node] == nil {
            listeners[node] = localHandoff.listen(to: node) { name in
                for queue in entry.driver.paths.indices { entry.post(.inQueue(queue, .predecessorYielded(name))) }
            }
        }
    }

    func perform(_ action: MultiLockMachine.Action, of entry: Entry?) {
        switch action {
        case .grant(let nodes, let czxid):
            guard let session = entry?.session else { return }
            let own = QueueMachine.Own(name: nodes[0].name, czxid: czxid)
            let others = nodes.dropFirst().map(path)
            conclude(.granted(.init(own: own, others: others, claim: entrance.policy.claim, session: session)))
        case .lose(let reason): withCore(\.contender)?.lost(reason)
        case .tellRevocation(let request): withCore(\.contender)?.happened(.revocationRequested(request))
        case .depart(.stripesDisagree(let expected, let found), _, _):
            depart(.stripesDisagree(expected: expected, found: found), nil, stripes?.path ?? paths[0])
        case .depart(let reason, let queue, let ahead): depart(reason, ahead, paths[queue ?? 0])
        case .awaitSession: enterQueue()
        case .leaveBehind(let node, let failure): reportLeftBehind(node.name, in: paths[node.queue], failure, entry)
        case .end: end()
        case .pause(let length, let step): pause(length, of: entry, .paused(step: step))
        case .inQueue(let queue, .pause(let length, let step)):
            pause(length, of: entry, .inQueue(queue, .paused(step: step)))
        case .inQueue(_, .yield(let own)): entry?.session.announcements.announce(own.name)
        case .inQueue(let queue, .tellPosition(let own, let view)): onPosition?(position(own, view, in: paths[queue]))
        case .create, .list, .look, .makeParents, .identify, .flush, .prove, .removeAll, .remove, .inQueue:
            if let entry { ask(action, entry) }
        }
    }
}

extension MultiLockMachine: ContenderMachine {
    struct Needs: SessionNeeds {
        var provenNode: ProvenNode?
        /// The names of the znodes that the contender is waiting for; see ``MultiLockMachine/awaited``.
        var predecessors: Set<String> = []

        static let none = Needs()
    }

    var needs: Needs { Needs(provenNode: provenNode, predecessors: Set(awaited.map(\.name))) }
}

extension MultiLockMachine.Event: ContenderEvent {}
