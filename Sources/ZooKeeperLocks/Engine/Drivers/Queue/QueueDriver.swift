import Logging
import ZooKeeper
import _ZooKeeperMutex

/// Drives the ``QueueMachine`` of a contender that waits in one queue.
///
/// A handover takes these round trips, whatever the length of the queue:
///
/// | Next waiter | Round trips | Reason |
/// |---|---:|---|
/// | Any but those below | 1 | It learns in advance that it is next. |
/// | A writer directly behind a writer | 2 | It rules out a downgrade. |
/// | A writer behind more than 32 readers, or short of watches | 2 | It lists the queue again. |
/// | A contender for permits | 2 | It counts the permits in use. |
/// | Further waiters for which permits are free | 2 to 5 | The first waiter wakes up to 128 of them together. |
///
/// Each of these can add one round trip:
///
/// - The previous holder kept the lock for less than a round trip, so the waiter is still confirming that it is next.
/// - The waiter lacks a recent quorum write. To limit the load, only a waiter that is next in line sends one in
///   advance.
/// - The holder's version of the parent is stale, so it repeats its release.
/// - The previous writer has left no record, because it has downgraded or uses another library or an earlier release.
/// - An ACL prevents the waiter from reading its own znode or its predecessor's, so it must list the queue.
final class QueueDriver: MachineDriver {
    typealias Machine = QueueMachine

    struct DriverState: Sendable {
        /// The data of the contender's znode, in case it has to be written again.
        var record: [UInt8] = []
        /// The znode that was created most recently, so that its path need not be built again.
        var created: (name: String, node: NodePath)?
        /// Whether the last entry failed because the key's path exists.
        var hasFoundKeyPath: Bool = false
        /// The name under which the contender is in its session's ``SemaphoreTable``.
        var waitingName: String?
    }

    let lockQueue: LockQueue
    let ticket: LockTicket
    /// Whether the tasks of the process share the contender.
    let takesTurns: Bool
    private let core: Locked<DriverCore<QueueDriver>>

    init(_ ticket: LockTicket, takesTurns: Bool = false) {
        self.ticket = ticket
        lockQueue = ticket.lockQueue
        self.takesTurns = takesTurns
        var machine = QueueMachine(
            onlyIfAvailable: ticket.plan.onlyIfAvailable || lockQueue.configuration.leavesBusyQueue,
            policy: lockQueue.policy, injectedBugs: ticket.injectedBugs)
        machine.reportsUncontendedPosition = ticket.onPosition != nil
        core = Locked(DriverCore(consume machine, DriverState()))
    }

    var path: NodePath { lockQueue.path }
    var paths: [NodePath] { [path] }
    var queueCount: Int { 1 }

    func withCore<R: Sendable>(_ body: (inout DriverCore<QueueDriver>) -> R) -> R { core.withLock { body(&$0) } }

    func node(_ name: String, in queue: Int = 0) -> NodePath {
        withCore { $0.driverState.created?.name == name ? $0.driverState.created?.node : nil }
            ?? path.appending(unchecked: name)
    }

    // MARK: Called by the contender

    func downgrade() { post(.downgrade) }
    var lastKnownPosition: QueueView.Ahead? { withCore { $0.machine.lastKnownPosition } }
    var contendersAhead: Int { lastKnownPosition?.count ?? 0 }

    // MARK: MachineDriver

    func path(ofQueue queue: Int) -> NodePath { path }
    func pathHash(ofQueue queue: Int) -> Int { lockQueue.pathHash }
    func owns(_ name: String) -> Bool { withCore { $0.machine.isOwn(name) } }

    func defersWatch(on name: String) -> Bool {
        withCore { core in
            guard let heartbeatNode = core.machine.heartbeatNode else { return false }
            return heartbeatNode.isHeld && heartbeatNode.own.name == name
        }
    }

    func expectsEmptyQueue(in services: SessionServices) -> Bool {
        switch QueueAccess.Predictor(lockQueue.policy) {
        case .fastPath: services.fastPaths.expectsEmptyQueue(at: path)
        case .keyTable:
            mayCreatePathInEntry
                && services.keys.table.withLock { $0.expectsMissingPath(path, hash: lockQueue.pathHash) }
        }
    }

    /// A path that an entry creates is persistent, so a sweep must be able to find it after a crash. Any other temporary
    /// path is a container.
    private var mayCreatePathInEntry: Bool {
        configuration.keyedParent != nil || configuration.recipeWrites?.creation != nil
    }

    func perform(_ action: consuming QueueMachine.Action, of entry: Entry?) {
        switch consume action {
        case .send(let request): if let entry { send(request, entry) }
        case .notifyPosition(let own, let view):
            // Only a contender that has to wait needs the listings of other waiters.
            receiveSharedListings(as: view.grantCondition == .now ? nil : own.name, entry)
            notifyPosition(own, view, in: path)
        case .grant(let own):
            guard let session = entry?.session else { return }
            finishWait(.granted(.init(own: own, claim: lockQueue.policy.claim, session: session)))
        // The recipe's own transaction has probably deleted the znode. If it has not, the recipe reports the loss.
        case .lose(.nodeDeleted) where configuration.recipeWrites?.isReleaseSent == true: break
        case .lose(let reason): withCore(\.contender)?.lose(reason)
        case .notifyDowngrade(let result): withCore(\.contender)?.completeDowngrade(result)
        case .notifyRevocation(let request): withCore(\.contender)?.handleLeaseEvent(.revocationRequested(request))
        case .reportExit(let reason, let ahead): reportExit(reason, ahead, path)
        case .awaitSession:
            receiveSharedListings(as: nil, entry)
            ticket.requestAdmission()
        case .abandonCreate(let prefix): abandonCreate(prefix, in: paths, entry)
        case .discard(let name): entry?.session.discard(node(name)) { entry?.post(.deleted(name: name, $0)) }
        case .reportOrphan(let name, let failure): entry?.session.reportOrphan(node(name), isNameKnown: false, failure)
        case .touchFollowers(let names): if let entry { touchFollowers(names, entry) }
        case .checkTouch(let name): if let entry { checkTouch(of: name, entry) }
        case .reportTouchFailure(let name, let failure):
            client.configuration.logger.report(
                .error,
                "a semaphore contender cannot write to its own znode; the next waiter may see free permits late",
                metadata: [
                    "zookeeper.lock.path": "\(path)", "zookeeper.lock.node": "\(name)",
                    "zookeeper.lock.error": "\(failure.code)",
                ])
        case .end:
            receiveSharedListings(as: nil, entry)
            end()
        case .pause(let length, let step): pause(length, of: entry, .paused(step: step))
        case .recordHead(let record): write(record, in: 0, entry)
        case .renewal(let action): performRenewal(action, of: 0, entry)
        case .positionLost:
            // This action occurs only when the machine handles one queue of a ``MultiLockMachine``.
            break
        }
    }
}

extension QueueMachine: ContenderMachine {
    func hasWaited(inQueue queue: Int) -> Bool { hasWaited }

    var subscriptions: Subscriptions {
        guard let node = heartbeatNode else { return Subscriptions() }
        return Subscriptions(heartbeatNodes: .init(only: node.own.name), isHeld: node.isHeld)
    }
}

extension QueueMachine.Event: ContenderEvent {
    static func inQueue(_ queue: Int, _ event: Self) -> Self { event }
}
