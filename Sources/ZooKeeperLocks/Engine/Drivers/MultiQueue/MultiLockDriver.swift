import ZooKeeper
import _ZooKeeperMutex

/// Drives the ``MultiLockMachine`` of a contender that waits in several queues at the same time.
final class MultiLockDriver: MachineDriver {
    typealias Machine = MultiLockMachine

    struct DriverState: Sendable {
        /// Set while the queues' paths are kept from being deleted.
        var pins: PathPins?
    }

    let lockQueue: LockQueue
    let paths: [NodePath]
    let ticket: LockTicket
    let stripes: (path: NodePath, layout: StripeLayout)?
    private let core: Locked<DriverCore<MultiLockDriver>>

    init(_ ticket: LockTicket, _ queues: LockTicket.Queues) {
        self.ticket = ticket
        lockQueue = ticket.lockQueue
        paths = queues.paths
        stripes = queues.stripes
        let machine = MultiLockMachine(
            count: paths.count, onlyIfAvailable: ticket.plan.onlyIfAvailable, policy: lockQueue.policy,
            layout: stripes?.layout)
        core = Locked(DriverCore(machine, DriverState()))
    }

    var queueCount: Int { paths.count }

    func node(_ name: String, in queue: Int) -> NodePath { paths[queue].appending(unchecked: name) }
    func path(_ node: MultiLockMachine.Node) -> NodePath { self.node(node.name, in: node.queue) }

    func withCore<R: Sendable>(_ body: (inout DriverCore<MultiLockDriver>) -> R) -> R { core.withLock { body(&$0) } }

    // MARK: Called by the contender

    func downgrade() { withCore(\.contender)?.completeDowngrade(.failure(RequestFailure(.invalidArgument))) }
    var lastKnownPosition: QueueView.Ahead? { withCore { $0.machine.lastKnownPosition?.ahead } }
    var contendersAhead: Int { withCore { $0.machine.queues.compactMap(\.lastKnownPosition?.count).max() ?? 0 } }

    // MARK: MachineDriver

    func path(ofQueue queue: Int) -> NodePath { paths[queue] }
    func owns(_ name: String) -> Bool { withCore { ContenderName.isName(name, of: $0.machine.uuid) } }
    func defersWatch(on name: String) -> Bool { withCore { $0.machine.isHeld } }

    func expectsEmptyQueue(in services: SessionServices) -> Bool {
        switch QueueAccess.Predictor(lockQueue.policy) {
        case .fastPath: services.fastPaths.expectsEmptyQueue(atAll: paths)
        case .keyTable: services.keys.table.withLock { table in paths.allSatisfy { table.expectsMissingPath($0) } }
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
            // The layout belongs to the parent of the stripes, so the error names that path.
            reportExit(.stripeLayoutMismatch(expected: expected, found: found), nil, stripes?.path ?? paths[0])
        // If no single queue caused the exit, the error names the first.
        case .reportExit(let reason, let queue, let ahead): reportExit(reason, ahead, paths[queue ?? 0])
        case .awaitSession:
            unpinPaths()
            ticket.requestAdmission()
        case .abandonCreate(let prefix, let queues): abandonCreate(prefix, in: queues.map { paths[$0] }, entry)
        case .discard(let node): entry?.session.discard(path(node)) { _ in entry?.post(.removed(node)) }
        case .reportOrphan(let node, let failure): entry?.session.reportOrphan(path(node), isNameKnown: false, failure)
        case .end:
            unpinPaths()
            end()
        case .pause(let length, let step): pause(length, of: entry, .paused(step: step))
        case .inQueue(let queue, .pause(let length, let step)):
            pause(length, of: entry, .inQueue(queue, .paused(step: step)))
        case .inQueue(let queue, .recordHead(let record)): write(record, in: queue, entry)
        case .inQueue(let queue, .renewal(let action)):
            if case .awaitResult = action { unpinPaths() }
            performRenewal(action, of: queue, entry)
        case .inQueue(let queue, .notifyPosition(let own, let view)): notifyPosition(own, view, in: paths[queue])
        case .create, .list, .readLayout, .createParents, .readCzxid, .flush, .verify, .removeAll, .inQueue:
            if let entry { send(action, entry) }
        }
    }
}

extension MultiLockMachine: ContenderMachine {
    var hasWaited: Bool { !contendedQueues.isEmpty }
    func hasWaited(inQueue queue: Int) -> Bool { contendedQueues.contains(queue) }

    var subscriptions: Subscriptions {
        Subscriptions(heartbeatNodes: .init(heartbeatNodes), isHeld: isHeld)
    }
}

extension MultiLockMachine.Event: ContenderEvent {}
