import Locking
import ZooKeeper

/// A call's place in its session's admission queue and, once it is admitted, the room for its znodes.
struct Reservation: Sendable {
    let admission: AdmissionDriver
    let session: Session
    let ticket: AdmissionDriver.Queue.Ticket
    let bytes: Int

    func advance(to stage: AdmissionDriver.Queue.Stage) {
        admission.update(in: session) { $0.advance(ticket, to: stage, $1) }
    }

    /// The caller must retain the waiter, so that it is not deallocated under the session's mutex.
    func end() { admission.update(in: session) { _ = $0.remove(ticket, $1) } }

    var delay: AdmissionDelay? {
        var delay: AdmissionDelay?
        admission.withState(in: session) { delay = $0.queue.delay(of: ticket, $1) }
        return delay
    }
}

/// Keeps the contender in the client until its session has room for its requests and its znodes.
extension MachineDriver {
    func requestAdmission(from admission: AdmissionDriver, in session: Session) {
        let nameLength = ContenderName.maximumLength(for: lockQueue.policy.claim)
        var demand = AdmissionDemand(
            kind: lockQueue.policy.isExclusive ? .exclusive : .shared, path: path(ofQueue: 0), bytes: 0,
            waits: !onlyIfAvailable, goesFirst: configuration.recipe.isLongRunning)
        for queue in 0..<queueCount {
            let path = path(ofQueue: queue)
            demand.locks.add(pathHash(ofQueue: queue))
            demand.bytes += session.ephemeralSize(of: path) + 1 + nameLength
        }
        let recordSize = (configuration.payload?.count ?? 0) + (configuration.label?.utf8.count ?? 0)
        demand.weight = queueCount + (demand.bytes + queueCount * recordSize) / 512
        // Hold the driver's lock, so that the ticket is stored before another thread can admit or end the contender.
        let (isEnded, event) = withCore { core -> (Bool, AdmissionDriver.Event?) in
            guard !core.machine.isEnded else { return (true, nil) }
            (demand.caller, demand.timeout) = (core.caller, core.contender?.state.withLock { $0.timeout })
            let (reservation, event) = admission.request(demand, for: self, in: session)
            core.reservation = reservation
            return (false, event)
        }
        if !isEnded { admission.start(event, for: self, in: session) }
    }

    func admissionChanged(_ event: AdmissionDriver.Event, in session: Session) {
        switch event {
        case .admitted: enterQueue(in: session)
        case .rejected(let failure) where !failure.wasNeverSent && !withCore({ exchange(&$0.hasAudited, with: true) }):
            // The session may be counting znodes that other clients have deleted.
            session.auditIfDue { self.enterQueue() }
        case .rejected(let failure): post(.giveUp(.failed(failure, operation: "acquire")))
        case .shuttingDown(let stage): withCore(\.contender)?.handleClientShutdown(stage)
        case .sessionEnded: enterQueue()
        }
    }

    /// Lets the next contender enter if this one has to wait in a queue.
    func settleIfWaiting(_ view: QueueView) {
        if view.grantCondition != .now { withCore(\.reservation)?.advance(to: .waiting) }
    }

    func deepen(to depth: Int) {
        let reservation = withCore { core in
            core.caller.depth = max(core.caller.depth, depth)
            return core.reservation
        }
        guard let reservation else { return }
        reservation.admission.update(in: reservation.session) { queue, _ in queue.deepen(reservation.ticket, to: depth)
        }
    }

    var reservedBytes: Int { withCore { $0.reservation?.bytes ?? 0 } }
    var admissionDelay: AdmissionDelay? { withCore(\.reservation)?.delay }
}
