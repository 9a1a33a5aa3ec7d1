import Locking
import ZooKeeper

/// Drives the ``MultiLockMachine`` of a contender that waits in several queues at once.
final class MultiLockDriver: MachineDriver {
    typealias Machine = MultiLockMachine

    struct Notes: Sendable {
        /// Identifies the own nodes among those that the session keeps proving.
        var proofs: [Session.ProvenNodeID] = []
        /// Identifies the listeners for announcements by predecessors in the same session, by the names of their nodes.
        /// Nodes that one transaction has created may have the same name in several queues.
        var listeners: [String: Announcements.ListenerID] = [:]
    }

    let entrance: QueueEntrance
    let paths: [NodePath]
    let stripes: (path: NodePath, layout: StripeLayout)?
    private let onPosition: (@Sendable (QueuePosition) -> Void)?
    private let core: Locked<DriverCore<MultiLockDriver>>

    init(
        _ entrance: QueueEntrance, _ paths: [NodePath], stripes: (path: NodePath, layout: StripeLayout)?,
        onlyIfAvailable: Bool, onPosition: (@Sendable (QueuePosition) -> Void)?
    ) {
        self.entrance = entrance
        self.paths = paths
        self.stripes = stripes
        self.onPosition = onPosition
        let machine = MultiLockMachine(
            count: paths.count, onlyIfAvailable: onlyIfAvailable, policy: entrance.policy, layout: stripes?.layout)
        core = Locked(DriverCore(machine, Notes()))
    }

    func path(_ node: MultiLockMachine.Node) -> NodePath { paths[node.queue].appending(unchecked: node.name) }

    func withCore<R: Sendable>(_ body: (inout DriverCore<MultiLockDriver>) -> R) -> R { core.withLock { body(&$0) } }

    // MARK: For the contender

    /// Reports that a node is gone. Without any one of its nodes, the lease is lost.
    func missed(_ node: NodePath) {
        guard let queue = paths.firstIndex(where: { $0 == node.parent }) else { return }
        post(.nodeGone(.init(queue: queue, name: String(node.name))))
    }

    func downgrade() { withCore(\.contender)?.downgraded(.failure(RequestFailure(.invalidArgument))) }
    var lastLook: QueueView.Ahead? { withCore { $0.machine.lastLook?.ahead } }
    var hasWaited: Bool { withCore { $0.machine.queues.contains(where: \.hasWaited) } }

    // MARK: For the machine

    func path(ofQueue queue: Int) -> NodePath { paths[queue] }
    func owns(_ name: String) -> Bool { withCore { ContenderName.isName(name, of: $0.machine.uuid) } }
    func defersWatch(on name: String) -> Bool { withCore { $0.machine.isHeld } }

    func meet(_ needs: MultiLockMachine.Needs, insteadOf old: MultiLockMachine.Needs, of entry: Entry) {
        var notes = withCore(\.notes)
        if needs.predecessors != old.predecessors { listen(to: needs.predecessors, entry, &notes.listeners) }
        if needs.provenNode != old.provenNode {
            let previous = notes.proofs
            notes.proofs = needs.provenNode.map { keepProven($0, of: entry) } ?? []
            for proof in previous { entry.session.stopProving(proof) }
        }
        withCore { $0.notes = notes }
    }

    private func keepProven(_ provenNode: MultiLockMachine.ProvenNode, of entry: Entry) -> [Session.ProvenNodeID] {
        provenNode.nodes.map { node in
            guard provenNode.isHeld else { return entry.session.keepProven(path(node), onEnd: nil) }
            return entry.session.keepProven(path(node), confirmed: configuration.waitsForConfirmedLease) { end in
                switch end {
                case .leaseEnded: entry.post(.leaseEnded(.leaseExpired))
                case .nodeIsGone: entry.post(.nodeGone(node))
                }
            }
        }
    }

    private func listen(to nodes: Set<String>, _ entry: Entry, _ listeners: inout [String: Announcements.ListenerID]) {
        let announcements = entry.session.announcements
        for (node, listener) in listeners where !nodes.contains(node) {
            announcements.stopListening(listener)
            listeners[node] = nil
        }
        for node in nodes.sorted() where listeners[node] == nil {
            listeners[node] = announcements.listen(to: node) { name in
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
        /// The names of the nodes that the contender waits for; see ``MultiLockMachine/awaited``.
        var predecessors: Set<String> = []

        static let none = Needs()
    }

    var needs: Needs { Needs(provenNode: provenNode, predecessors: Set(awaited.map(\.name))) }
}

extension MultiLockMachine.Event: ContenderEvent {}
