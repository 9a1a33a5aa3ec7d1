import Locking
import Logging
import ZooKeeper

/// Drives the ``QueueMachine`` of a contender that waits in one queue.
final class QueueDriver: MachineDriver {
    typealias Machine = QueueMachine

    struct Notes: Sendable {
        /// The registration of the contender's znode, which the session checks with its heartbeats.
        var proof: Session.ProvenNodeID?
        /// The listener for a local handoff from a predecessor in the same session.
        var listener: Announcements.ListenerID?
        /// The data of the contender's znode, in case it has to be written again.
        var record: [UInt8] = []
    }

    let entrance: QueueEntrance
    /// Whether the tasks of the process share the contender.
    let takesTurns: Bool
    private let onPosition: (@Sendable (QueuePosition) -> Void)?
    private let core: Locked<DriverCore<QueueDriver>>

    init(
        _ lockQueue: QueueEntrance, onlyIfAvailable: Bool, takesTurns: Bool = false,
        onPosition: (@Sendable (QueuePosition) -> Void)?
    ) {
        self.entrance = lockQueue
        self.takesTurns = takesTurns
        self.onPosition = onPosition
        let machine = QueueMachine(
            onlyIfAvailable: onlyIfAvailable, policy: lockQueue.policy, rules: lockQueue.configuration.rules)
        core = Locked(DriverCore(machine, Notes()))
    }

    var path: NodePath { entrance.path }
    var paths: [NodePath] { [path] }

    func withCore<R: Sendable>(_ body: (inout DriverCore<QueueDriver>) -> R) -> R { core.withLock { body(&$0) } }

    // MARK: Called by the contender

    func missed(_ node: NodePath) { post(.nodeGone(String(node.name))) }
    func downgrade() { post(.downgrade) }
    var lastLook: QueueView.Ahead? { withCore { $0.machine.lastLook } }
    var hasWaited: Bool { withCore { $0.machine.hasWaited } }

    // MARK: MachineDriver

    func path(ofQueue queue: Int) -> NodePath { path }
    func owns(_ name: String) -> Bool { withCore { $0.machine.isOwn(name) } }

    func defersWatch(on name: String) -> Bool {
        withCore { core in
            guard let heartbeatNode = core.machine.provenNode else { return false }
            return heartbeatNode.isHeld && heartbeatNode.own.name == name
        }
    }

    func countsOnVacancy(_ session: Session) -> Bool { session.countsOnVacancy(at: path) }

    func meet(_ subscriptions: QueueMachine.Needs, insteadOf old: QueueMachine.Needs, of entry: Entry) {
        var driverState = withCore(\.notes)
        if subscriptions.predecessor != old.predecessor {
            if let listener = driverState.listener { entry.session.announcements.stopListening(listener) }
            driverState.listener = subscriptions.predecessor.map {
                entry.session.announcements.listen(to: $0) { entry.post(.predecessorYielded($0)) }
            }
        }
        if subscriptions.provenNode != old.provenNode {
            let previous = driverState.proof
            driverState.proof = subscriptions.provenNode.map { startMonitoring($0, of: entry) }
            if let previous { entry.session.stopProving(previous) }
        }
        withCore { ($0.notes.proof, $0.notes.listener) = (driverState.proof, driverState.listener) }
    }

    private func startMonitoring(_ heartbeatNode: QueueMachine.ProvenNode, of entry: Entry) -> Session.ProvenNodeID {
        let name = heartbeatNode.own.name
        let node = path.appending(unchecked: name)
        guard heartbeatNode.isHeld else { return entry.session.keepProven(node, onEnd: nil) }
        return entry.session.keepProven(node, confirmed: configuration.waitsForConfirmedLease) { end in
            switch end {
            case .leaseEnded: entry.post(.leaseEnded(.leaseExpired))
            case .nodeIsGone: entry.post(.nodeGone(name))
            }
        }
    }

    func perform(_ action: QueueMachine.Action, of entry: Entry?) {
        switch action {
        case .tellPosition(let own, let view): onPosition?(position(own, view, in: path))
        case .grant(let own):
            guard let session = entry?.session else { return }
            conclude(.granted(.init(own: own, claim: entrance.policy.claim, session: session)))
        case .lose(let reason):
            guard let contender = withCore(\.contender) else { return }
            // With a shared contender, each turn has its own lease and handles the cleanup after a loss.
            takesTurns ? contender.tellLoss(reason) : contender.lost(reason)
        case .tellDowngrade(let result): withCore(\.contender)?.downgraded(result)
        case .tellRevocation(let request): withCore(\.contender)?.happened(.revocationRequested(request))
        case .depart(let reason, let ahead): depart(reason, ahead, path)
        case .awaitSession: enterQueue()
        case .leaveBehind(let name, let failure): reportLeftBehind(name, in: path, failure, entry)
        case .cannotPoke(let name, let failure):
            client.configuration.logger.report(
                .error,
                "a semaphore contender cannot write to its own znode; the next waiter may see free permits late",
                metadata: [
                    "zookeeper.lock.path": "\(path)", "zookeeper.lock.node": "\(name)",
                    "zookeeper.lock.error": "\(failure.code)",
                ])
        case .end: end()
        case .pause(let length, let step): pause(length, of: entry, .paused(step: step))
        case .yield(let own): entry?.session.announcements.announce(own.name)
        case .create, .list, .listAndWatch, .makeParents, .watch, .look, .poke, .replace, .prove, .flush, .readNode,
            .delete:
            if let entry, let request = QueueMachine.Question(action) { ask(request, entry) }
        case .displaced:
            // This action occurs only when the machine handles one queue of a ``MultiLockMachine``.
            break
        }
    }
}

extension QueueMachine: ContenderMachine {
    struct Needs: SessionNeeds {
        var provenNode: ProvenNode?
        /// The name of the znode that the contender is waiting for; see ``QueueMachine/awaited``.
        var predecessor: String?

        static let none = Needs()
    }

    var needs: Needs { Needs(provenNode: provenNode, predecessor: awaited) }
}

extension QueueMachine.Event: ContenderEvent {
    static func inQueue(_ queue: Int, _ event: Self) -> Self { event }
}
