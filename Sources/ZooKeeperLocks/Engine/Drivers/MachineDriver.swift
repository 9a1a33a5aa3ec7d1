import Locking
import Logging
import ZooKeeper

/// A pure state machine that makes a contender's decisions. It takes events and returns actions.
protocol ContenderMachine: Sendable {
    associatedtype Event: ContenderEvent
    associatedtype Action: Sendable
    /// The ongoing services that the machine requires from its session, in addition to responses.
    associatedtype Subscriptions: SessionSubscriptions

    var isEnded: Bool { get }
    var subscriptions: Subscriptions { get }

    /// - Parameter leaseIsValid: Whether the session's lease has enough time left for a new grant.
    mutating func handle(_ event: Event, leaseIsValid: Bool) -> [Action]
}

/// The events that every machine handles.
protocol ContenderEvent: Sendable {
    static func enter(uuid: String, isConnected: Bool, expectsEmptyQueue: Bool) -> Self
    static var connected: Self { get }
    static var suspended: Self { get }
    static func sessionEnded(_ code: ZooKeeperError.Code) -> Self
    static func giveUp(_ reason: QueueMachine.ExitReason) -> Self
    static var cleanupTimedOut: Self { get }
    static var release: Self { get }
    static func leaseEnded(_ reason: LossReason) -> Self
    /// Wraps an event for the queue with the given index.
    static func inQueue(_ queue: Int, _ event: QueueMachine.Event) -> Self
}

protocol SessionSubscriptions: Equatable, Sendable {
    static var none: Self { get }
}

/// Drives one state machine by performing its actions in the session and passing the results back as events.
///
/// Events are handled one at a time, on the thread that delivers them: a task's thread, the event loop or the timer
/// thread. If the machine is busy, the thread queues its event and returns. As a result, there is no thread switch
/// between a response and the next request, and actions are performed in the order in which the machine returned them.
protocol MachineDriver: ContenderDriver, AdmissionWaiter {
    associatedtype Machine: ContenderMachine
    /// The driver's own state, which the machine does not see.
    associatedtype DriverState: Sendable
    typealias Entry = SessionEntry<Self>

    var lockQueue: LockQueue { get }

    /// The number of queues.
    var queueCount: Int { get }
    var onlyIfAvailable: Bool { get }

    func withCore<R: Sendable>(_ body: (inout DriverCore<Self>) -> R) -> R

    func path(ofQueue queue: Int) -> NodePath

    /// Returns whether the znode with this name belongs to the contender.
    func owns(_ name: String) -> Bool

    /// Returns whether a watch on this znode can be deferred because the contender holds the lock.
    func defersWatch(on name: String) -> Bool

    /// Returns whether the queue is expected to have no other contenders.
    func expectsEmptyQueue(in session: Session) -> Bool

    /// Replaces the machine's `old` subscriptions in the session with new ones. Only one thread calls this at a time.
    func updateSubscriptions(
        _ subscriptions: Machine.Subscriptions, replacing old: Machine.Subscriptions, of entry: Entry)

    /// - Parameter entry: The current entry; `nil` before the contender first enters the queue.
    func perform(_ action: Machine.Action, of entry: Entry?)
}

struct DriverCore<Driver: MachineDriver>: Sendable {
    var machine: Driver.Machine
    var driverState: Driver.DriverState
    /// Set until the machine has ended.
    var contender: Contender?
    /// The latest entry; `nil` before the contender first enters the queue and after it has left.
    var entry: SessionEntry<Driver>?
    /// The session events that arrived before the machine knew of the entry; `nil` once events go directly to the
    /// machine.
    var bufferedEvents: [Session.Event]?
    var observer: Session.ObserverID?
    /// What the calling task holds, which determines the contender's priority for admission.
    var caller: AdmissionDemand.Caller
    var reservation: Reservation?
    /// Notifies successors in the same session, once the delete request of the release has been submitted.
    var handoffs: [@Sendable () -> Void] = []
    /// The session in which the contender has registered the keys of a keyed lock.
    var keySession: Session?
    /// The contender's registration for the next session, if the client had no session.
    var sessionWait: ZooKeeperClient.SessionWait?
    /// All znode watches requested in this session. They are all kept until the contender ends, because a later watch
    /// on the same znode may not be set yet.
    var watches = InlineBag<WatchID>()
    /// The latest watch on each queue's children, keyed by the index of the queue.
    var listWatches: [Int: WatchID] = [:]
    /// The subscriptions that the machine requires, and those that are currently active in the session.
    var subscriptions = Driver.Machine.Subscriptions.none
    var activeSubscriptions = Driver.Machine.Subscriptions.none
    var isBusy = false
    /// Whether the contender has been notified of the outcome of its wait. The lock is never granted after that.
    var hasFinishedWait = false
    var inbox: [(event: Driver.Machine.Event, entry: SessionEntry<Driver>?)] = []
    /// The task to resume when the machine becomes idle.
    var taskToResume: UnsafeContinuation<Void, Never>?
    var idleHandlers: [@Sendable () -> Void] = []

    init(_ machine: Driver.Machine, _ driverState: Driver.DriverState, caller: AdmissionDemand.Caller) {
        (self.machine, self.driverState, self.caller) = (machine, driverState, caller)
    }
}

/// The result of handling an event. It is copied for every event, so it has as few generic parameters as possible.
private struct Work<Action: Sendable, Entry: AnyObject & Sendable>: Sendable {
    var actions: [Action]
    var entry: Entry?
    var change = SubscriptionChange.none
}

/// Whether an event changed the machine's subscriptions and, if so, whether any remain.
private enum SubscriptionChange {
    case none, updated, cleared
}

extension MachineDriver {
    var client: ZooKeeperClient { lockQueue.client }
    var configuration: QueueConfiguration { lockQueue.configuration }
    /// The deadline for a request that is sent now.
    var deadline: ContinuousClock.Instant { .now + client.configuration.requestTimeout }

    /// Passes an event to the machine and performs the resulting actions.
    ///
    /// A task that is waiting for the outcome is resumed only when the machine is idle. If it were resumed earlier, it
    /// could release the lock while the machine is still busy. The release would then be queued for this thread, and
    /// the task's next requests would reach the server ahead of it.
    ///
    /// - Parameter entry: The entry that the event belongs to, or `nil` if the event does not come from an entry.
    func post(_ event: Machine.Event, of entry: Entry? = nil) {
        var work = withCore { core -> Work<Machine.Action, Entry>? in
            guard core.isBusy else {
                core.isBusy = true
                return handle(event, entry, &core)
            }
            core.inbox.append((event, entry))
            return nil
        }
        var taskToResume: UnsafeContinuation<Void, Never>?
        var idleHandlers: [@Sendable () -> Void] = []
        while let next = work {
            execute(next)
            work = withCore { core in
                guard !core.inbox.isEmpty else {
                    core.isBusy = false
                    // Free the buffer, which would waste memory in each of thousands of waiting contenders.
                    core.inbox = []
                    swap(&taskToResume, &core.taskToResume)
                    swap(&idleHandlers, &core.idleHandlers)
                    return nil
                }
                let (event, entry) = core.inbox.removeFirst()
                return handle(event, entry, &core)
            }
        }
        taskToResume?.resume()
        for body in idleHandlers { body() }
    }

    private func handle(
        _ event: Machine.Event, _ entry: Entry?, _ core: inout DriverCore<Self>
    ) -> Work<Machine.Action, Entry> {
        // While a session is ending, another thread may already have entered the queue in the next session. Ignore late
        // responses from the old one.
        guard entry == nil || entry === core.entry else { return Work(actions: []) }
        let validity = core.hasFinishedWait ? nil : core.entry?.session.leaseValidity
        let isValid = validity?.isValid(at: .now, confirmed: configuration.waitsForConfirmedLease) ?? false
        var work = Work(actions: core.machine.handle(event, leaseIsValid: isValid), entry: core.entry)
        guard core.entry != nil else { return work }
        let subscriptions = core.machine.subscriptions
        if subscriptions != core.subscriptions {
            work.change = subscriptions == .none ? .cleared : .updated
            core.subscriptions = subscriptions
        }
        return work
    }

    private func execute(_ work: Work<Machine.Action, Entry>) {
        // Add subscriptions before performing the actions, because one of the actions may be the grant. Clear them
        // after the actions, so that clearing does not delay the next contender.
        if work.change == .updated { syncSubscriptions(of: work.entry) }
        if work.actions.count > 1, let session = work.entry?.session {
            session.batchRequests { for action in work.actions { perform(action, of: work.entry) } }
        } else {
            for action in work.actions { perform(action, of: work.entry) }
        }
        if work.change == .cleared { syncSubscriptions(of: work.entry) }
    }

    private func syncSubscriptions(of entry: Entry?) {
        guard let entry else { return }
        let (subscriptions, old) = withCore { core in
            defer { core.activeSubscriptions = core.subscriptions }
            return (core.subscriptions, core.activeSubscriptions)
        }
        updateSubscriptions(subscriptions, replacing: old, of: entry)
    }

    /// Queues an event ahead of those from other threads, which may report later changes. Only the thread that is
    /// currently processing the machine's events may call this method.
    func prependEvent(_ event: Machine.Event, of entry: Entry) {
        withCore { $0.inbox.insert((event, entry), at: 0) }
    }
}

// MARK: Actions common to all machines

extension MachineDriver {
    /// Reports the outcome of the wait to the contender.
    func finishWait(_ outcome: Contender.Outcome) {
        let waiter = withCore(\.contender)?.finishWait(outcome)
        let reservation = withCore { core in
            core.hasFinishedWait = true
            core.taskToResume = waiter ?? core.taskToResume
            return core.reservation
        }
        reservation?.settle(isWaiting: false)
    }

    func reportExit(_ reason: QueueMachine.ExitReason, _ ahead: QueueView.Ahead?, _ path: NodePath) {
        let (contender, hasFinishedWait) = withCore { ($0.contender, $0.hasFinishedWait) }
        if !hasFinishedWait {
            let delay = reason == .timedOut ? admissionDelay : nil
            finishWait(.exited(.init(reason: reason, ahead: ahead, path: path, admissionDelay: delay)))
        }
        contender?.resumeReleaseWaiters()
    }

    /// Prepares to pass the lock to a successor in the same session, which then need not wait for the server's response.
    func prepareHandoff(of own: QueueMachine.OwnNode, _ entry: Entry?) {
        guard let handoff = entry?.session.localHandoff.takeAnnouncement(of: own.name),
            withCore(\.contender)?.beginLocalHandoff() == true
        else { return }
        withCore { $0.handoffs.append(handoff) }
    }

    func pause(_ pause: QueueMachine.Pause, of entry: Entry?, _ event: Machine.Event) {
        let timeout = entry?.session.timeout ?? client.configuration.sessionTimeout
        let length: Duration =
            switch pause {
            case .backOff(let attempt): min(.seconds(1), .milliseconds(10) * (1 << min(attempt, 7)))
            case .untilStaleRequestsExpire: timeout / 3
            case .untilNextQuorumWrite: timeout / 12
            }
        TimerThread.shared.schedule(at: .now + length) { [self] in post(event, of: entry) }
    }

    func position(_ own: QueueMachine.OwnNode, _ view: QueueView, in path: NodePath) -> QueuePosition {
        QueuePosition(
            node: path.appending(unchecked: own.name), fencingToken: FencingToken(rawValue: own.czxid),
            ahead: view.ahead, predecessor: view.predecessor.map { path.appending(unchecked: $0.string) })
    }

    /// Reads the data of a recipe's path. If the znode is empty, because it was created manually or as the parent of
    /// another path, writes `initialData` to it first.
    func read(
        _ path: NodePath, orWrite initialData: [UInt8], in session: Session,
        handler: @escaping @Sendable (Result<[UInt8], RequestFailure>) -> Void
    ) {
        session.submit(.get(path, watch: nil), deadline: deadline) { [self] result in
            switch result {
            case .success(.data(let data, let stat)):
                guard data.isEmpty else { return handler(.success(data)) }
                session.submit(.set(path, data: initialData, version: stat.version), deadline: deadline) {
                    [self] result in
                    switch result {
                    case .success: handler(.success(initialData))
                    case .failure(let failure) where failure.code == .badVersion:
                        read(path, orWrite: initialData, in: session, handler: handler)
                    case .failure(let failure): handler(.failure(failure.requiringPermission("write", on: path)))
                    }
                }
            case .success: handler(.failure(.unexpectedReply))
            case .failure(let failure): handler(.failure(failure))
            }
        }
    }

    func reportOrphan(_ name: String, in path: NodePath, _ failure: RequestFailure, _ entry: Entry?) {
        if failure.code == .notAuthorized { entry?.session.addOrphanedNode(name, at: path) }
        entry?.session.countOrphan(path.appending(unchecked: name), isNameKnown: ContenderName(name) != nil)
        client.configuration.logger.report(
            .error, "could not delete a contender's znode; it remains until the session ends",
            metadata: [
                "zookeeper.lock.path": "\(path)", "zookeeper.lock.node": "\(name)",
                "zookeeper.lock.error": "\(failure.code)",
            ])
    }
}

// MARK: Called by the contender

extension MachineDriver {
    func attach(_ contender: Contender) { withCore { $0.contender = contender } }
    func abandonWait(_ reason: QueueMachine.ExitReason) { post(.giveUp(reason)) }
    func cleanupTimedOut() { post(.cleanupTimedOut) }
    func release() { post(.release) }
    func endLease(_ reason: LossReason) { post(.leaseEnded(reason)) }
    var isEnded: Bool { withCore { $0.machine.isEnded } }

    func whenIdle(_ body: @escaping @Sendable () -> Void) {
        let isBusy = withCore { core in
            if core.isBusy { core.idleHandlers.append(body) }
            return core.isBusy
        }
        if !isBusy { body() }
    }
}
