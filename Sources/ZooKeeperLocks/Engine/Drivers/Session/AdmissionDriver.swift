import Locking
import Logging
import ZooKeeper

/// A call that waits in the client until its session admits it.
protocol AdmissionWaiter: AnyObject, Sendable {
    func admissionChanged(_ event: AdmissionDriver.Event, in session: Session)
}

/// Drives a session's ``AdmissionQueue``.
final class AdmissionDriver: Sendable {
    typealias Queue = AdmissionQueue<any AdmissionWaiter>

    enum Event: Sendable {
        case admitted, sessionEnded
        /// The call can never fit, or it does not wait and there is no room now.
        case rejected(RequestFailure)
        /// The client's shutdown has reached a new stage. The call remains queued.
        case shuttingDown(ShutdownStage)
    }

    struct State {
        var queue: Queue
        /// One thread at a time passes verdicts to waiters, which keeps the calls in order and the stack shallow.
        var isAdmitting = false
        var timer: TimerThread.ID?
        /// The latest arrival at each of the last two runs of the timer.
        var arrivals = (earlier: 0, later: 0)
        var nextWarning: Uptime?
    }

    let state: Locked<State>

    init(limit: Int) { state = Locked(State(queue: Queue(limit: limit))) }

    /// Runs `body` unless the session has ended.
    func withState(in session: Session, _ body: (inout State, AdmissionConditions) -> Void) {
        session.withCapacity { counted, watched, latency, timeout in
            let conditions = AdmissionConditions(
                now: .now, countedBytes: counted, watchedBytes: watched, writeLatency: latency, sessionTimeout: timeout)
            state.withLock { body(&$0, conditions) }
        }
    }

    /// Requests room for a call, without calling `waiter`. Pass the result to ``start(_:for:in:)``, and remove the
    /// ticket when the call has stopped waiting or has deleted its znodes.
    func request(_ demand: AdmissionDemand, for waiter: any AdmissionWaiter, in session: Session) -> (
        Queue.Ticket, Event?
    ) {
        // In a session that has ended, the call's requests fail with the reason for that.
        var result: (Queue.Ticket, Event?) = (.max, .admitted)
        withState(in: session) { state, conditions in
            let (ticket, verdict) = state.queue.request(
                demand, for: waiter, mayOvertake: !state.isAdmitting, conditions)
            let failure = verdict == .neverFits ? state.queue.neverFitsFailure(demand) : nil
            result = (ticket, verdict == .admitted ? .admitted : failure.map { .rejected($0) })
        }
        return result
    }

    func start(_ event: Event?, for waiter: any AdmissionWaiter, in session: Session) {
        if let event { return waiter.admissionChanged(event, in: session) }
        if let stage = session.shutdownStage { waiter.admissionChanged(.shuttingDown(stage), in: session) }
        update(in: session) { _, _ in }
    }

    func remove(_ ticket: Queue.Ticket, in session: Session) {
        // The waiter is released outside the lock, because its deinitializer may run.
        var waiter: (any AdmissionWaiter)?
        update(in: session) { waiter = $0.remove(ticket, $1) }
        _ = waiter
    }

    /// Changes the queue, and then admits as many calls as possible.
    func update(in session: Session, _ change: (inout Queue, AdmissionConditions) -> Void) {
        var (isAdmitting, lacksRoom) = (false, false)
        withState(in: session) { state, conditions in
            change(&state.queue, conditions)
            guard state.queue.queuedCount > 0 else { return }
            state.timer = state.timer ?? TimerThread.shared.schedule(at: .now + .seconds(1)) { self.refresh(session) }
            if !state.isAdmitting, state.queue.window.hasRoom { (isAdmitting, state.isAdmitting) = (true, true) }
        }
        guard isAdmitting else { return }
        session.batchRequests {
            while true {
                var (waiter, event): ((any AdmissionWaiter)?, Event?)
                withState(in: session) { state, conditions in
                    let next = state.queue.next(conditions)
                    (waiter, state.isAdmitting, lacksRoom) = (next?.waiter, next != nil, state.queue.shortage != nil)
                    if next?.verdict == .admitted { event = .admitted }
                    guard next?.verdict == .noRoom else { return }
                    event = .rejected(state.queue.noRoomFailure("no room for a call that does not wait", conditions))
                }
                guard let waiter else { return }
                if let event { waiter.admissionChanged(event, in: session) }
            }
        }
        if lacksRoom { session.auditIfDue() }
    }

    private func refresh(_ session: Session) {
        var warning: (message: String, metadata: Logger.Metadata)?
        let isConnected = session.connectionStatus == .connected
        withState(in: session) { state, conditions in
            let isOverdue = state.queue.refresh() ?? .max <= state.arrivals.earlier
            (state.timer, state.arrivals) = (nil, (state.arrivals.later, state.queue.lastNumber))
            // An outage is logged separately.
            guard isOverdue, isConnected, state.nextWarning ?? conditions.now <= conditions.now else { return }
            (warning, state.nextWarning) = (state.queue.warning(conditions), conditions.now + .seconds(30))
        }
        if let warning { session.logger.report(.warning, "\(warning.message)", metadata: warning.metadata) }
        update(in: session) { _, _ in }
    }

    func shutDown(_ stage: ShutdownStage, in session: Session) {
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
