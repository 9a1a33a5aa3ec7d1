import Locking
import ZooKeeper

/// Drives the ``MultiLockMachine`` of a contender that waits in several queues at the same time.
final class MultiLockDriver: MachineDriver {
    typealias Machine = MultiLockMachine

    struct DriverState: Sendable {
        /// The registrations of the contender's znodes, which the session checks with its heartbeats.
        var monitoredNodes: [Session.MonitoredNodeID] = []
        /// The listeners for local handoffs from predecessors in the same session, keyed by znode name. Znodes created
        /// by one transaction can have the same name in several queues.
        var listeners: [String: LocalHandoff.ListenerID] = [:]
        /// Set while the queues' paths are kept from being deleted.
        var pins: PathPins?
    }

    let lockQueue: LockQueue
    let paths: [NodePath]
    let ticket: LockTicket
    let stripes: (path: NodePath, layout: StripeLayout)?
    private let core: Locked<DriverCore<MultiLockDriver>>

    init(_ ticket: LockTicket, _ queues: LockTicket.Queues) {
        (self.ticket, lockQueue, paths, stripes) = (ticket, ticket.lockQueue, queues.paths, queues.stripes)
        let machine = MultiLockMachine(
            count: paths.count, onlyIfAvailable: ticket.plan.onlyIfAvailable, policy: lockQueue.policy,
            layout: stripes?.layout)
        core = Locked(DriverCore(machine, DriverState()))
    }

    var queueCount: Int { paths.count }

    func path(_ node: MultiLockMachine.Node) -> NodePath { paths[node.queue].appending(unchecked: node.name) }

    func withCore<R: Sendable>(_ body: (inout DriverCore<MultiLockDriver>) -> R) -> R { core.withLock { body(&$0) } }

    // MARK: Called by the contender

    /// Reports that a znode no longer exists. The lease is lost if any one of its znodes is deleted.
    func reportMissingNode(_ node: NodePath) {
        guard let queue = paths.firstIndex(where: { $0 == node.parent }) else { return }
        post(.nodeMissing(.init(queue: queue, name: String(node.name))))
    }

    func downgrade() { withCore(\.contender)?.completeDowngrade(.failure(RequestFailure(.invalidArgument))) }
    var lastKnownPosition: QueueView.Ahead? { withCore { $0.machine.lastKnownPosition?.ahead } }

    // MARK: MachineDriver

    func path(ofQueue queue: Int) -> NodePath { paths[queue] }
    func owns(_ name: String) -> Bool { withCore { ContenderName.isName(name, of: $0.machine.uuid) } }
    func defersWatch(on name: String) -> Bool { withCore { $0.machine.isHeld } }

    func updateSubscriptions(
        _ subscriptions: MultiLockMachine.Subscriptions, replacing old: MultiLockMachine.Subscriptions, of entry: Entry
    ) {
        var driverState = withCore(\.driverState)
        if subscriptions.predecessors != old.predecessors {
            listen(to: subscriptions.predecessors, entry, &driverState.listeners)
        }
        if subscriptions.heartbeatNodes != old.heartbeatNodes {
            let previous = driverState.monitoredNodes
            driverState.monitoredNodes = subscriptions.heartbeatNodes.map { startMonitoring($0, of: entry) } ?? []
            for id in previous { entry.session.stopMonitoring(id) }
        }
        withCore {
            ($0.driverState.monitoredNodes, $0.driverState.listeners) = (
                driverState.monitoredNodes, driverState.listeners
            )
        }
    }

    private func startMonitoring(
        _ heartbeatNodes: MultiLockMachine.HeartbeatNodes, of entry: Entry
    ) -> [Session.MonitoredNodeID] {
        heartbeatNodes.nodes.map { node in
            guard heartbeatNodes.isHeld else { return entry.session.startMonitoring(path(node), onEnd: nil) }
            return entry.session.startMonitoring(path(node), confirmed: configuration.waitsForConfirmedLease) { end in
                switch end {
                case .leaseEnded: entry.post(.leaseEnded(.leaseExpired))
                case .nodeDeleted: entry.post(.nodeMissing(node))
                }
            }
        }
    }

    private func listen(to nodes: Set<String>, _ entry: Entry, _ listeners: inout [String: LocalHandoff.ListenerID]) {
        let localHandoff = entry.services.localHandoff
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
            let own = QueueMachine.OwnNode(name: nodes[0].name, czxid: czxid)
            let others = nodes.dropFirst().map(path)
            finishWait(.granted(.init(own: own, others: others, claim: lockQueue.policy.claim, session: session)))
        case .lose(let reason): withCore(\.contender)?.lose(reason)
        case .notifyRevocation(let request): withCore(\.contender)?.handleLeaseEvent(.revocationRequested(request))
        case .reportExit(.stripeLayoutMismatch(let expected, let found), _, _):
            reportExit(.stripeLayoutMismatch(expected: expected, found: found), nil, stripes?.path ?? paths[0])
        case .reportExit(let reason, let queue, let ahead): reportExit(reason, ahead, paths[queue ?? 0])
        case .awaitSession:
            unpinPaths()
            ticket.requestAdmission()
        case .abandonCreate(let prefix): abandonCreate(prefix, entry)
        case .discard(let node): entry?.session.discard(path(node)) { _ in entry?.post(.removed(node)) }
        case .reportOrphan(let node, let failure): entry?.session.reportOrphan(path(node), isNameKnown: false, failure)
        case .end:
            unpinPaths()
            end()
        case .pause(let length, let step): pause(length, of: entry, .paused(step: step))
        case .inQueue(let queue, .pause(let length, let step)):
            pause(length, of: entry, .inQueue(queue, .paused(step: step)))
        case .inQueue(_, .yield(let own)): prepareHandoff(of: own, entry)
        case .inQueue(let queue, .notifyPosition(let own, let view)): notifyPosition(own, view, in: paths[queue])
        case .create, .list, .readLayout, .createParents, .readCzxid, .flush, .verify, .removeAll, .inQueue:
            if let entry { send(action, entry) }
        }
    }
}

extension MultiLockMachine: ContenderMachine {
    var hasWaited: Bool { queues.contains(where: \.hasWaited) }

    struct Subscriptions: SessionSubscriptions {
        var heartbeatNodes: HeartbeatNodes?
        /// The names of the znodes that the contender is waiting for; see ``MultiLockMachine/awaited``.
        var predecessors: Set<String> = []

        static let none = Subscriptions()
    }

    var subscriptions: Subscriptions {
        Subscriptions(heartbeatNodes: heartbeatNodes, predecessors: Set(awaited.map(\.name)))
    }
}

extension MultiLockMachine.Event: ContenderEvent {}
