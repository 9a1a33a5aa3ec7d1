import Locking
import Logging
import ZooKeeper

/// Drives the ``QueueMachine`` of a contender that waits in one queue.
final class QueueDriver: MachineDriver {
    typealias Machine = QueueMachine

    struct Notes: Sendable {
        /// Identifies the own node among those that the session keeps proving.
        var proof: Session.ProvenNodeID?
        /// Identifies the listener for an announcement by a predecessor in the same session.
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
        _ entrance: QueueEntrance, onlyIfAvailable: Bool, takesTurns: Bool = false,
        onPosition: (@Sendable (QueuePosition) -> Void)?
    ) {
        self.entrance = entrance
        self.takesTurns = takesTurns
        self.onPosition = onPosition
        let machine = QueueMachine(
            onlyIfAvailable: onlyIfAvailable, policy: entrance.policy, rules: entrance.configuration.rules)
        core = Locked(DriverCore(machine, Notes()))
    }

    var path: NodePath { entrance.path }
    var paths: [NodePath] { [path] }

    func withCore<R: Sendable>(_ body: (inout DriverCore<QueueDriver>) -> R) -> R { core.withLock { body(&$0) } }

    // MARK: For the contender

    func missed(_ node: NodePath) { post(.nodeGone(String(node.name))) }
    func downgrade() { post(.downgrade) }
    var lastLook: QueueView.Ahead? { withCore { $0.machine.lastLook } }
    var hasWaited: Bool { withCore { $0.machine.hasWaited } }

    // MARK: For the machine

    func path(ofQueue queue: Int) -> NodePath { path }
    func owns(_ name: String) -> Bool { withCore { $0.machine.isOwn(name) } }

    func defersWatch(on name: String) -> Bool {
        withCore { core in
            guard let provenNode = core.machine.provenNode else { return false }
            return provenNode.isHeld && provenNode.own.name == name
        }
    }

    func countsOnVacancy(_ session: Session) -> Bool { session.countsOnVacancy(at: path) }

    func meet(_ needs: QueueMachine.Needs, insteadOf old: QueueMachine.Needs, of entry: Entry) {
        var notes = withCore(\.notes)
        if needs.predecessor != old.predecessor {
            if let listener = notes.listener { entry.session.announcements.stopListening(listener) }
            notes.listener = needs.predecessor.map {
                entry.session.announcements.listen(to: $0) { entry.post(.predecessorYielded($0)) }
            }
        }
        if needs.provenNode != old.provenNode {
            let previous = notes.proof
            notes.proof = needs.provenNode.map { keepProven($0, of: entry) }
            if let previous { entry.session.stopProving(previous) }
        }
        withCore { ($0.notes.proof, $0.notes.listener) = (notes.proof, notes.listener) }
    }

    private func keepProven(_ provenNode: QueueMachine.ProvenNode, of entry: Entry) -> Session.ProvenNodeID {
        let name = provenNode.own.name
        let node = path.appending(unchecked: name)
        guard provenNode.isHeld else { return entry.session.keepProven(node, onEnd: nil) }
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
            // Tasks that take turns have leases of their own.
            takesTurns ? contender.tellLoss(reason) : contender.lost(reason)
        case .tellDowngrade(let result): withCore(\.contender)?.downgraded(result)
        case .tellRevocation(let request): withCore(\.contender)?.happened(.revocationRequested(request))
        case .depart(let reason, let ahead): depart(reason, ahead, path)
        case .awaitSession: enterQueue()
        case .leaveBehind(let name, let failure): reportLeftBehind(name, in: path, failure, entry)
        case .cannotPoke(let name, let failure):
            client.configuration.logger.report(
                .error,
                "a semaphore's contender may not write to its own znode: the next one may learn late of free permits",
                metadata: [
                    "zookeeper.lock.path": "\(path)", "zookeeper.lock.node": "\(name)",
                    "zookeeper.lock.error": "\(failure.code)",
                ])
        case .end: end()
        case .pause(let length, let step): pause(length, of: entry, .paused(step: step))
        case .yield(let own): entry?.session.announcements.announce(own.name)
        case .create, .list, .listAndWatch, .makeParents, .watch, .look, .poke, .replace, .prove, .flush, .readNode,
            .delete:
            if let entry, let question = QueueMachine.Question(action) { ask(question, entry) }
        case .displaced:
            // Only the machine of one queue among several is displaced; see ``MultiLockMachine``.
            break
        }
    }
}

extension QueueMachine: ContenderMachine {
    struct Needs: SessionNeeds {
        var provenNode: ProvenNode?
        /// The name of the node that the contender waits for; see ``QueueMachine/awaited``.
        var predecessor: String?

        static let none = Needs()
    }

    var needs: Needs { Needs(provenNode: provenNode, predecessor: awaited) }
}

extension QueueMachine.Event: ContenderEvent {
    static func inQueue(_ queue: Int, _ event: Self) -> Self { event }
}
