import Locking
import Logging
import ZooKeeper

/// A call that waits in the client until its session admits it.
protocol AdmissionWaiter: AnyObject, Sendable {
    func admissionChanged(_ event: AdmissionDriver.Event, in session: Session)
}

/// Drives the session's ``AdmissionQueue``.
final class AdmissionDriver: Sendable {
    enum Event: Sendable {
        case admitted
        case rejected(RequestFailure)
        /// The client's shutdown has reached a new stage. The call remains queued.
        case shuttingDown(ShutdownStage)
        case sessionEnded
    }

    /// The result of a request for admission.
    struct Admission: Sendable {
        var ticket: AdmissionTicket
        /// What the caller must handle now, as if it had been passed to the waiter.
        var event: Event?
        /// Whether the caller must call ``admitQueuedCalls()`` once its waiter is ready for events.
        var isQueued = false
    }

    /// The reason why a call that has timed out was not admitted.
    enum Delay: Sendable {
        case noRoom(RequestFailure)
        /// This many contenders of the session were already waiting for the same lock.
        case waiters(Int)
    }

    private struct State {
        var queue: AdmissionQueue<any AdmissionWaiter>
        /// Whether a thread is passing verdicts to waiters. One thread at a time does so, which keeps the calls in
        /// order and the stack shallow.
        var isAdmitting = false
        var isCheckScheduled = false
        var nextWarning: Uptime?
    }

    /// A call that waits through one whole interval is logged.
    private static var backlogCheckInterval: Duration { .seconds(2) }
    private static var backlogWarningInterval: Duration { .seconds(30) }

    /// The number of lock calls that are waiting in the client.
    var queuedCallCount: Int { state.withLock { $0.queue.queuedCount } }
    var reservedBytes: Int { state.withLock { $0.queue.reservedBytes } }

    private let state: Locked<State>

    init(limit: Int) { state = Locked(State(queue: AdmissionQueue(limit: limit))) }

    private func withState<R: Sendable>(_ session: Session, _ body: (inout State, Session.Capacity) -> R) -> R {
        session.withCapacity { capacity in state.withLock { body(&$0, capacity) } }
    }

    func draw(_ bytes: Int, from key: UInt64, countedBytes: Int) -> Int? {
        state.withLock { $0.queue.draw(bytes, from: .init(key: key), otherBytes: countedBytes) }
    }

    func refund(_ bytes: Int, to key: UInt64) {
        state.withLock { $0.queue.changeReservation(of: .init(key: key), by: bytes) }
    }

    func shutDown(_ stage: ShutdownStage, in session: Session) {
        // Notify the latest call first, so that the departure of an earlier one does not admit it.
        for waiter in state.withLock({ $0.queue.waiters }).reversed() {
            waiter.admissionChanged(.shuttingDown(stage), in: session)
        }
    }

    func sessionEnded(_ session: Session) {
        let waiters = state.withLock { state in
            defer { state.queue = AdmissionQueue(limit: state.queue.limit) }
            return state.queue.waiters
        }
        for waiter in waiters { waiter.admissionChanged(.sessionEnded, in: session) }
    }

    /// Requests room for a call. The caller must pass the ticket to ``returnTicket(_:)`` when the call has stopped
    /// waiting or has deleted its znodes. This method never calls `waiter` itself.
    func requestAdmission(_ demand: AdmissionDemand, for waiter: any AdmissionWaiter, in session: Session) -> Admission
    {
        withState(session) { state, capacity in
            // The call's requests will fail with the reason why the session has ended.
            if case .ended = capacity.connectionStatus { return Admission(ticket: .init(key: .max), event: .admitted) }
            let (ticket, verdict) = state.queue.request(
                demand, for: waiter, otherBytes: capacity.countedBytes, mayOvertake: !state.isAdmitting)
            switch verdict {
            case .admitted: return Admission(ticket: ticket, event: .admitted)
            case .queued:
                return Admission(
                    ticket: ticket, event: capacity.shutdownStage.map { .shuttingDown($0) }, isQueued: true)
            case .noRoom, .neverFits:
                let held = demand.caller.heldBytes
                let detail =
                    "the paths of this call's ephemeral znodes take \(demand.bytes) bytes"
                    + (held > 0 ? ", and those of the caller's other locks take \(held)" : "")
                    + ", but maximumEphemeralBytes is \(state.queue.limit); \(ZooKeeperError.Code.ephemeralRemedy)"
                return Admission(ticket: ticket, event: .rejected(.init(.tooManyEphemeralNodes, detail: detail)))
            }
        }
    }

    /// Records that an admitted call has entered its queue, or no longer waits there.
    ///
    /// - Parameter isWaiting: Whether the call now waits for other contenders.
    func settle(_ ticket: AdmissionTicket, isWaiting: Bool, in session: Session) {
        change(in: session) {
            $0.queue.settle(
                ticket, isWaiting: isWaiting, .init(writeLatency: $1.writeLatency, sessionTimeout: $1.timeout))
        }
    }

    /// Frees a call's room, or removes it from the client's queue.
    func returnTicket(_ ticket: AdmissionTicket, in session: Session) {
        // The waiter is released outside the lock, because its deinitializer may run.
        var waiter: (any AdmissionWaiter)?
        change(in: session) {
            waiter = $0.queue.remove(ticket, .init(writeLatency: $1.writeLatency, sessionTimeout: $1.timeout))
        }
        _ = waiter
    }

    /// Treats a queued call as nested at least this deeply.
    func deepen(_ ticket: AdmissionTicket, to depth: Int, in session: Session) {
        change(in: session) { state, _ in state.queue.deepen(ticket, to: depth) }
    }

    /// Returns why a call is still waiting in the client, or `nil` if it is admitted or only waits for earlier entries.
    func delay(of ticket: AdmissionTicket, in session: Session) -> Delay? {
        withState(session) { state, capacity in
            switch state.queue.obstacle(for: ticket) {
            case .noRoom:
                .noRoom(
                    .noRoom(
                        usedBytes: capacity.countedBytes + state.queue.reservedBytes, limit: state.queue.limit,
                        "the timeout expired while the call waited for room, and the first waiting call needs "
                            + "\(state.queue.blockedBytes ?? 0) bytes"))
            case .waiters(let count): .waiters(count)
            case .backlog, nil: nil
            }
        }
    }

    /// Admits as many queued calls as possible.
    func admitQueuedCalls(in session: Session) { change(in: session) { _, _ in } }

    private func change(in session: Session, _ change: (inout State, Session.Capacity) -> Void) {
        let isAdmitting = withState(session) { state, capacity in
            change(&state, capacity)
            if case .ended = capacity.connectionStatus { return false }
            guard state.queue.queuedCount > 0, !state.isAdmitting else { return false }
            state.isAdmitting = true
            return true
        }
        guard isAdmitting else { return }
        var lacksRoom = false
        session.batchRequests {
            while let (waiter, event) = nextEvent(in: session, lacksRoom: &lacksRoom) {
                waiter.admissionChanged(event, in: session)
            }
        }
        if lacksRoom { session.auditIfDue() }
    }

    /// - Parameter lacksRoom: Set if a call lacks room that an audit might free.
    private func nextEvent(in session: Session, lacksRoom: inout Bool) -> (any AdmissionWaiter, Event)? {
        withState(session) { state, capacity in
            guard let (waiter, verdict) = state.queue.next(otherBytes: capacity.countedBytes) else {
                state.isAdmitting = false
                scheduleBacklogCheck(&state, session)
                return nil
            }
            if verdict == .admitted { return (waiter, .admitted) }
            lacksRoom = true
            return (
                waiter,
                .rejected(
                    .noRoom(
                        usedBytes: capacity.countedBytes + state.queue.reservedBytes, limit: state.queue.limit,
                        "no room for a call that does not wait"))
            )
        }
    }

    // MARK: Long waits

    private func scheduleBacklogCheck(_ state: inout State, _ session: Session) {
        guard state.queue.queuedCount > 0, !state.isCheckScheduled else { return }
        state.isCheckScheduled = true
        let arrival = state.queue.lastArrival
        TimerThread.shared.schedule(at: .now + Self.backlogCheckInterval) { [self] in
            checkBacklog(upTo: arrival, session)
        }
    }

    private func checkBacklog(upTo arrival: UInt64, _ session: Session) {
        let (lacksRoom, warning) = withState(session) { state, capacity -> (Bool, Logger.Metadata?) in
            state.isCheckScheduled = false
            scheduleBacklogCheck(&state, session)
            // An outage is logged separately.
            guard capacity.connectionStatus == .connected, state.nextWarning.map({ $0 <= .now }) ?? true,
                state.queue.hasQueuedCall(upTo: arrival)
            else { return (state.queue.isShortOfRoom, nil) }
            state.nextWarning = .now + Self.backlogWarningInterval
            let metadata: Logger.Metadata = [
                "zookeeper.lock.calls": "\(state.queue.queuedCount)",
                "zookeeper.ephemeral.bytes": "\(capacity.countedBytes + state.queue.reservedBytes)",
                "zookeeper.ephemeral.needed": "\(state.queue.blockedBytes ?? 0)",
                "zookeeper.ephemeral.limit": "\(state.queue.limit)",
            ]
            return (state.queue.isShortOfRoom, metadata)
        }
        if lacksRoom { session.auditIfDue() }
        guard let warning else { return }
        let message =
            lacksRoom
            ? "lock calls are waiting for room, because the next one would take the session too close to "
                + "maximumEphemeralBytes; \(ZooKeeperError.Code.ephemeralRemedy)"
            : "lock calls are waiting in the client, because they arrive faster than the servers can handle them"
        session.logger.report(.warning, "\(message)", metadata: warning)
    }
}
