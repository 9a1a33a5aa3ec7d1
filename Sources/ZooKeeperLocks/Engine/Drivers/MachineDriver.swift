import Locking
import Logging
import ZooKeeper

/// A pure value that makes the decisions for a contender: events in, actions out.
protocol ContenderMachine: Sendable {
    associatedtype Event: ContenderEvent
    associatedtype Action: Sendable
    /// What the machine needs from its session, apart from answers.
    associatedtype Needs: SessionNeeds

    var isEnded: Bool { get }
    var needs: Needs { get }

    /// - Parameter leaseIsValid: Whether enough of the session's lease is left for a new grant.
    mutating func handle(_ event: Event, leaseIsValid: Bool) -> [Action]
}

/// The events that every machine handles.
protocol ContenderEvent: Sendable {
    static func enter(uuid: String, isConnected: Bool, isVacant: Bool) -> Self
    static var connected: Self { get }
    static var suspended: Self { get }
    static func sessionEnded(_ code: ZooKeeperError.Code) -> Self
    static func giveUp(_ reason: QueueMachine.Departure) -> Self
    static var patienceEnded: Self { get }
    static var release: Self { get }
    static func leaseEnded(_ reason: LossReason) -> Self
    /// Wraps an event for the queue with the given index.
    static func inQueue(_ queue: Int, _ event: QueueMachine.Event) -> Self
}

protocol SessionNeeds: Equatable, Sendable {
    static var none: Self { get }
}

/// Drives one machine: carries out its actions in the session, and passes the results back.
///
/// Events are handled one at a time, on the thread that brings them: that of a task, of the event loop or of the timer.
/// A thread that finds the machine busy leaves its event there and goes on. So there is no switch of threads between an
/// answer and the next request, and actions are carried out in the order in which the machine returned them.
protocol MachineDriver: ContenderDriver {
    associatedtype Machine: ContenderMachine
    /// The state that the driver keeps for itself.
    associatedtype Notes: Sendable
    typealias Entry = SessionEntry<Self>

    var entrance: QueueEntrance { get }

    func withCore<R: Sendable>(_ body: (inout DriverCore<Self>) -> R) -> R

    func path(ofQueue queue: Int) -> NodePath

    /// Returns whether the znode with this name belongs to the contender.
    func owns(_ name: String) -> Bool

    /// Returns whether a watch on this znode can be deferred because the contender holds the lock.
    func defersWatch(on name: String) -> Bool

    /// Returns whether nobody else is expected in the queue.
    func countsOnVacancy(_ session: Session) -> Bool

    /// Makes the session do what the machine needs, instead of what it needed before. Called by one thread at a time.
    func meet(_ needs: Machine.Needs, insteadOf old: Machine.Needs, of entry: Entry)

    /// - Parameter entry: The current entry; `nil` before the contender first enters the queue.
    func perform(_ action: Machine.Action, of entry: Entry?)
}

struct DriverCore<Driver: MachineDriver>: Sendable {
    var machine: Driver.Machine
    var notes: Driver.Notes
    /// Set until the machine has ended.
    var contender: Contender?
    /// The latest entry; `nil` before the first one, and when nothing of the contender is left.
    var entry: SessionEntry<Driver>?
    /// The events that the session has reported while the machine did not know of the entry; `nil` when events go to
    /// the machine directly.
    var earlyNews: [Session.Event]?
    var observer: Session.ObserverID?
    /// The place in the line of those that wait for a session, if there was none.
    var sessionWait: ZooKeeperClient.SessionWait?
    /// All watches on nodes that were requested in this session. None is forgotten before the end, since a later watch
    /// on the same node may not be set yet.
    var watches = InlineBag<WatchID>()
    /// The latest watch on each queue as a whole, by the queue's index.
    var listWatches: [Int: WatchID] = [:]
    /// What the machine needs from the session, and what the session already does for it.
    var needs = Driver.Machine.Needs.none
    var metNeeds = Driver.Machine.Needs.none
    var isBusy = false
    /// Whether the contender was told the outcome of its wait. No grant follows after that.
    var hasConcluded = false
    var inbox: [(event: Driver.Machine.Event, entry: SessionEntry<Driver>?)] = []
    /// The task to resume when the machine has nothing left to do.
    var taskToResume: UnsafeContinuation<Void, Never>?
    var afterwards: [@Sendable () -> Void] = []

    init(_ machine: Driver.Machine, _ notes: Driver.Notes) {
        (self.machine, self.notes) = (machine, notes)
    }
}

/// What an event led to. The type has no more generic parameters than necessary, since it is copied for each event.
private struct Work<Action: Sendable, Entry: AnyObject & Sendable>: Sendable {
    var actions: [Action]
    var entry: Entry?
    var change = NeedsChange.none
}

/// Whether an event has changed what the machine needs from its session, and whether it still needs anything.
private enum NeedsChange {
    case none, something, nothing
}

extension MachineDriver {
    var client: ZooKeeperClient { entrance.client }
    var configuration: QueueConfiguration { entrance.configuration }
    /// The deadline for the answer to a request that is made right now.
    var deadline: ContinuousClock.Instant { .now + client.configuration.requestTimeout }

    /// Passes an event to the machine, and carries out the actions that follow.
    ///
    /// A task that waits for the outcome is resumed only when nothing is left to do. If it were resumed earlier, it
    /// might release the lock while the machine is busy. The release would then be left to this thread, and the next
    /// requests of the task would reach the servers before it.
    ///
    /// - Parameter entry: The entry that the event belongs to; `nil` if the event does not come from an entry.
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
        var afterwards: [@Sendable () -> Void] = []
        while let next = work {
            carryOut(next)
            work = withCore { core in
                guard !core.inbox.isEmpty else {
                    core.isBusy = false
                    // Frees the memory, which thousands of waiting contenders have no use for.
                    core.inbox = []
                    swap(&taskToResume, &core.taskToResume)
                    swap(&afterwards, &core.afterwards)
                    return nil
                }
                let (event, entry) = core.inbox.removeFirst()
                return handle(event, entry, &core)
            }
        }
        taskToResume?.resume()
        for body in afterwards { body() }
    }

    private func handle(
        _ event: Machine.Event, _ entry: Entry?, _ core: inout DriverCore<Self>
    ) -> Work<Machine.Action, Entry> {
        // While a session ends, another thread may already have entered the queue in the next one. Answers from the old
        // session come too late to matter.
        guard entry == nil || entry === core.entry else { return Work(actions: []) }
        let standing = core.hasConcluded ? nil : core.entry?.session.standing
        let isValid = standing?.isValid(at: .now, confirmed: configuration.waitsForConfirmedLease) ?? false
        var work = Work(actions: core.machine.handle(event, leaseIsValid: isValid), entry: core.entry)
        guard core.entry != nil else { return work }
        let needs = core.machine.needs
        if needs != core.needs {
            work.change = needs == .none ? .nothing : .something
            core.needs = needs
        }
        return work
    }

    private func carryOut(_ work: Work<Machine.Action, Entry>) {
        // New needs are met before the actions, one of which may be the grant. Needs that have ended are dropped after
        // the actions, so that the next contender does not have to wait for that.
        if work.change == .something { meetNeeds(of: work.entry) }
        if work.actions.count > 1, let session = work.entry?.session {
            session.gather { for action in work.actions { perform(action, of: work.entry) } }
        } else {
            for action in work.actions { perform(action, of: work.entry) }
        }
        if work.change == .nothing { meetNeeds(of: work.entry) }
    }

    private func meetNeeds(of entry: Entry?) {
        guard let entry else { return }
        let (needs, old) = withCore { core in
            defer { core.metNeeds = core.needs }
            return (core.needs, core.metNeeds)
        }
        meet(needs, insteadOf: old, of: entry)
    }

    /// Puts an event ahead of those that other threads have left, since they may report what happened after it. May be
    /// called only by the thread that keeps the machine busy.
    func putFirst(_ event: Machine.Event, of entry: Entry) {
        withCore { $0.inbox.insert((event, entry), at: 0) }
    }
}

// MARK: Actions that all machines have in common

extension MachineDriver {
    /// Reports the outcome of the wait to the contender.
    func conclude(_ outcome: Contender.Outcome) {
        let waiter = withCore(\.contender)?.conclude(outcome)
        withCore { core in
            core.hasConcluded = true
            core.taskToResume = waiter ?? core.taskToResume
        }
    }

    func depart(_ reason: QueueMachine.Departure, _ ahead: QueueView.Ahead?, _ path: NodePath) {
        conclude(.departed(.init(reason: reason, ahead: ahead, path: path)))
        withCore(\.contender)?.endRelease()
    }

    func pause(_ pause: QueueMachine.Pause, of entry: Entry?, _ event: Machine.Event) {
        let timeout = entry?.session.timeout ?? client.configuration.sessionTimeout
        let length: Duration =
            switch pause {
            case .backOff(let attempt): min(.seconds(1), .milliseconds(10) * (1 << min(attempt, 7)))
            case .untilStragglersAreGone: timeout / 3
            case .untilNextProof: timeout / 12
            }
        TimerThread.shared.schedule(at: .now + length) { [self] in post(event, of: entry) }
    }

    func position(_ own: QueueMachine.Own, _ view: QueueView, in path: NodePath) -> QueuePosition {
        QueuePosition(
            node: path.appending(unchecked: own.name), fencingToken: FencingToken(rawValue: own.czxid),
            ahead: view.ahead, predecessor: view.predecessor.map { path.appending(unchecked: $0.string) })
    }

    /// Reads the data of a recipe's path. If it has none, because it was made as somebody's parent or by hand, it gets
    /// `own` first.
    func read(
        _ path: NodePath, orWrite own: [UInt8], in session: Session,
        handler: @escaping @Sendable (Result<[UInt8], RequestFailure>) -> Void
    ) {
        session.submit(.get(path, watch: nil), deadline: deadline) { [self] result in
            switch result {
            case .success(.data(let data, let stat)):
                guard data.isEmpty else { return handler(.success(data)) }
                session.submit(.set(path, data: own, version: stat.version), deadline: deadline) { [self] result in
                    switch result {
                    case .success: handler(.success(own))
                    case .failure(let failure) where failure.code == .badVersion:
                        read(path, orWrite: own, in: session, handler: handler)
                    case .failure(let failure): handler(.failure(failure.lacking("write", on: path)))
                    }
                }
            case .success: handler(.failure(.unexpectedReply))
            case .failure(let failure): handler(.failure(failure))
            }
        }
    }

    func reportLeftBehind(_ name: String, in path: NodePath, _ failure: RequestFailure, _ entry: Entry?) {
        if failure.code == .notAuthorized { entry?.session.leaveBehind(name, at: path) }
        client.configuration.logger.report(
            .error, "a contender could not be removed; it stays until the session ends",
            metadata: [
                "zookeeper.lock.path": "\(path)", "zookeeper.lock.node": "\(name)",
                "zookeeper.lock.error": "\(failure.code)",
            ])
    }
}

// MARK: For the contender

extension MachineDriver {
    func serve(_ contender: Contender) { withCore { $0.contender = contender } }
    func giveUp(_ reason: QueueMachine.Departure) { post(.giveUp(reason)) }
    func endPatience() { post(.patienceEnded) }
    func release() { post(.release) }
    func endLease(_ reason: LossReason) { post(.leaseEnded(reason)) }
    var isEnded: Bool { withCore { $0.machine.isEnded } }

    func whenAtRest(_ body: @escaping @Sendable () -> Void) {
        let isBusy = withCore { core in
            if core.isBusy { core.afterwards.append(body) }
            return core.isBusy
        }
        if !isBusy { body() }
    }
}
