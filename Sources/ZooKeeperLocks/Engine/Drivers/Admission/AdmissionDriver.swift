import Logging
import Synchronization
import ZooKeeper
import _ZooKeeperMutex

/// A call that waits in the client until its session admits it.
protocol AdmissionWaiter: AnyObject, Sendable {
    func admissionChanged(_ event: AdmissionDriver.Event, in session: Session)
}

/// Drives a session's ``AdmissionQueue``.
final class AdmissionDriver: Sendable {
    typealias Waiter = any AdmissionWaiter
    typealias Queue = AdmissionQueue<Waiter>

    enum Event: Sendable {
        case admitted, sessionEnded
        /// The call can never fit, in which case `wasNeverSent` is set, or it does not wait and there is no room now.
        case rejected(RequestFailure)
        /// The client's shutdown has reached a new stage. The call remains queued.
        case shuttingDown(ShutdownStage)
    }

    /// What remains to be done for a new call, once the caller has stored its reservation.
    struct Start: Sendable {
        var event: Event?
        var needsUpdate = false
    }

    struct State {
        var queue: Queue
        /// One thread at a time passes verdicts to waiters, which keeps the calls in order and the stack shallow.
        var isAdmitting = false
        var isAwaitingThread = false
        var timer: TimerThread.ID?
        var shutdownStage: ShutdownStage?
        var nextWarning: Uptime?
    }

    /// A backlog counts as large if more calls than this are queued.
    private static let largeBacklog = 1_024
    private static let refreshInterval = Duration.seconds(1)
    /// How long a call must have waited for room or for the window before a warning is logged.
    private static let warningDelay = Duration.seconds(2)
    private static let warningInterval = Duration.seconds(30)

    let state: Locked<State>
    let hasLargeBacklog = Atomic(false)

    init(limit: Int) { state = Locked(State(queue: Queue(limit: limit))) }

    /// Runs `body` unless the session has ended.
    func withState(in session: Session, _ body: (inout State, AdmissionConditions) -> Void) {
        session.withCapacity { counted, watched, latency, timeout, isConnected in
            let conditions = AdmissionConditions(
                now: .now, countedBytes: counted, watchedBytes: watched, writeLatency: latency, sessionTimeout: timeout,
                isConnected: isConnected)
            state.withLock { body(&$0, conditions) }
        }
    }

    /// Requests that a call may enter its queues, which reserves room for its znodes within the session's limit on
    /// ephemeral znodes. This does not call `waiter`. Pass the result to ``start(_:for:in:)``, and end the reservation
    /// when the call has stopped waiting or has deleted its znodes.
    func request(_ demand: AdmissionDemand, for waiter: Waiter, in session: Session) -> (Reservation, Start) {
        // In a session that has ended, the call counts as admitted, and its requests fail with the reason for that.
        let noTicket = Queue.Ticket.max
        var ticket = noTicket
        var start = Start(event: .admitted)
        var arrival: Uptime?
        withState(in: session) { state, conditions in
            arrival = conditions.now
            if let failure = state.queue.permanentFailure(of: demand) {
                start.event = .rejected(failure)
                return
            }
            let result = state.queue.request(demand, for: waiter, mayOvertake: !state.isAdmitting, conditions)
            ticket = result.ticket
            guard result.verdict == .queued else { return }
            // A queued call has no verdict yet, but must learn of a shutdown that has already begun.
            start.event = state.shutdownStage.map { .shuttingDown($0) }
            // An update must start the timer, or admit calls if any may enter and no task is about to admit them.
            start.needsUpdate = state.timer == nil || (state.queue.isOpen(conditions) && !state.isAwaitingThread)
        }
        return (
            Reservation(
                admission: self, session: session, ticket: ticket, bytes: demand.bytes, arrival: arrival ?? .now), start
        )
    }

    func start(_ start: Start, for waiter: Waiter, in session: Session) {
        if let event = start.event { waiter.admissionChanged(event, in: session) }
        if start.needsUpdate { update(in: session) { _, _ in } }
    }

    /// Changes the queue, and then admits as many calls as possible.
    ///
    /// A large backlog is admitted from a task, unless `immediately` is set. A process that lacks CPU time would
    /// otherwise spend it on acquiring more locks than its tasks get to use.
    func update(in session: Session, immediately: Bool = false, _ change: (inout Queue, AdmissionConditions) -> Void) {
        var isAdmitting = false
        var needsTask = false
        var lacksRoom = false
        withState(in: session) { state, conditions in
            change(&state.queue, conditions)
            hasLargeBacklog.store(state.queue.queuedCount > Self.largeBacklog, ordering: .relaxed)
            guard state.queue.queuedCount > 0 else { return }
            if state.timer == nil {
                state.timer = TimerThread.shared.schedule(at: .now + Self.refreshInterval) { self.refresh(session) }
            }
            guard !state.isAdmitting, state.queue.isOpen(conditions) else { return }
            isAdmitting = immediately || !hasLargeBacklog.load(ordering: .relaxed)
            state.isAdmitting = isAdmitting
            if isAdmitting { return }
            // A task can admit only calls that are not held back for a busy lock. One such task is enough.
            let hasCandidates = !state.queue.lines.byGroup.isEmpty
            guard hasCandidates else { return }
            needsTask = !state.isAwaitingThread
            state.isAwaitingThread = true
        }
        if needsTask {
            Task.detached { [self, start = Uptime.now] in
                state.withLock {
                    $0.isAwaitingThread = false
                    $0.queue.schedulingDelay = .now - start
                }
                update(in: session, immediately: true) { _, _ in }
            }
        }
        guard isAdmitting else { return }
        session.batchRequests {
            while true {
                var (waiter, event): (Waiter?, Event?)
                withState(in: session) { state, conditions in
                    let next = state.queue.next(conditions)
                    waiter = next?.waiter
                    state.isAdmitting = next != nil
                    lacksRoom = state.queue.shortage != nil
                    if next?.verdict == .admitted { event = .admitted }
                    guard next?.verdict == .noRoom else { return }
                    event = .rejected(state.queue.noRoomFailure("no room for a call that does not wait", conditions))
                }
                guard let waiter else { return }
                // A call that has only been requeued gets no event.
                if let event { waiter.admissionChanged(event, in: session) }
            }
        }
        // A call lacks room for its ephemeral znodes, but the session may be counting some that other clients have
        // deleted. An audit corrects that.
        if lacksRoom { session.auditIfDue() }
    }

    /// Runs periodically while calls are queued. It wakes them, and logs a warning if one has waited for long.
    private func refresh(_ session: Session) {
        var warning: (message: String, metadata: Logger.Metadata)?
        let hasOutage = session.hasRecentOutage
        withState(in: session) { state, conditions in
            let oldestArrival = state.queue.refresh() ?? conditions.now
            let isOverdue = conditions.now - oldestArrival >= Self.warningDelay
            state.timer = nil
            // An outage is logged separately.
            guard isOverdue, conditions.isConnected, !hasOutage else { return }
            if let nextWarning = state.nextWarning, conditions.now < nextWarning { return }
            warning = state.queue.warning(conditions)
            state.nextWarning = conditions.now + Self.warningInterval
        }
        if let warning { session.logger.report(.warning, "\(warning.message)", metadata: warning.metadata) }
        update(in: session, immediately: true) { _, _ in }
    }

    func shutDown(_ stage: ShutdownStage, in session: Session) {
        state.withLock { $0.shutdownStage = max($0.shutdownStage ?? stage, stage) }
        // Notify the latest call first, so that the departure of an earlier one does not admit it.
        let waiters = state.withLock { $0.queue.waiters }
        for waiter in waiters.reversed() { waiter.admissionChanged(.shuttingDown(stage), in: session) }
    }

    func sessionEnded(_ session: Session) {
        let (waiters, timer) = state.withLock { state in
            defer { state = State(queue: Queue(limit: state.queue.limit)) }
            return (state.queue.waiters, state.timer)
        }
        if let timer { TimerThread.shared.cancel(timer) }
        for waiter in waiters { waiter.admissionChanged(.sessionEnded, in: session) }
    }
}
