import ZooKeeper

/// A contender's place in its session's admission queue and, once it is admitted, the room for its znodes.
struct Reservation: Sendable {
    let admission: AdmissionDriver
    let session: Session
    let ticket: AdmissionTicket
    let bytes: Int

    func settle(isWaiting: Bool) { admission.settle(ticket, isWaiting: isWaiting, in: session) }
}

/// Keeps the contender in the client until its session has room for its requests and its znodes.
extension MachineDriver {
    func requestAdmission(from driver: AdmissionDriver, in session: Session) {
        let nameLength = ContenderName.maximumLength(for: lockQueue.policy.claim)
        var bytes = 0
        for queue in 0..<queueCount { bytes += session.ephemeralSize(of: path(ofQueue: queue)) + 1 + nameLength }
        let recordSize = (configuration.payload?.count ?? 0) + (configuration.label?.utf8.count ?? 0)
        let weight = queueCount + (bytes + queueCount * recordSize) / 512
        // Hold the driver's lock, so that the ticket is stored before another thread can admit or end the contender.
        let admission = withCore { core -> AdmissionDriver.Admission? in
            guard !core.machine.isEnded else { return nil }
            let demand = AdmissionDemand(
                path: lockQueue.path, bytes: bytes, weight: weight, waits: !onlyIfAvailable, caller: core.caller)
            let admission = driver.requestAdmission(demand, for: self, in: session)
            core.reservation = Reservation(admission: driver, session: session, ticket: admission.ticket, bytes: bytes)
            return admission
        }
        if let event = admission?.event { admissionChanged(event, in: session) }
        if admission?.isQueued == true { driver.admitQueuedCalls(in: session) }
    }

    func admissionChanged(_ event: AdmissionDriver.Event, in session: Session) {
        switch event {
        case .admitted: enterQueue(in: session)
        case .rejected(let failure): post(.giveUp(.failed(failure, operation: "acquire")))
        case .shuttingDown(let stage): withCore(\.contender)?.handleClientShutdown(stage)
        case .sessionEnded: enterQueue()
        }
    }

    /// Lets the next contender enter if this one has to wait in a queue.
    func settleIfWaiting(_ view: QueueView) {
        if view.grantCondition != .now { withCore(\.reservation)?.settle(isWaiting: true) }
    }

    func deepen(to depth: Int) {
        let reservation = withCore { core in
            core.caller.depth = max(core.caller.depth, depth)
            return core.reservation
        }
        if let reservation { reservation.admission.deepen(reservation.ticket, to: depth, in: reservation.session) }
    }

    var reservedBytes: Int { withCore { $0.reservation?.bytes ?? 0 } }

    var admissionDelay: AdmissionDriver.Delay? {
        withCore(\.reservation).flatMap { $0.admission.delay(of: $0.ticket, in: $0.session) }
    }
}
