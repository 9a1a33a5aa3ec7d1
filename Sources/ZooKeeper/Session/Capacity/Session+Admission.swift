import Locking
import Logging

/// A call that waits in the client until its session admits it.
package protocol AdmissionWaiter: AnyObject, Sendable {
    func admissionChanged(_ event: Session.AdmissionEvent, in session: Session)
}

/// Drives the session's ``AdmissionQueue``.
extension Session {
    package enum AdmissionEvent: Sendable {
        case admitted
        case rejected(RequestFailure)
        /// The client's shutdown has reached a new stage. The call remains queued.
        case shuttingDown(ShutdownStage)
        case sessionEnded
    }

    /// The result of a request for admission.
    package struct Admission: Sendable {
        package var ticket: AdmissionTicket
        /// What the caller must handle now, as if it had been passed to the waiter.
        package var event: AdmissionEvent?
        /// Whether the caller must call ``Session/admitQueuedCalls()`` once its waiter is ready for events.
        package var isQueued = false
    }

    /// The reason why a call that has timed out was not admitted.
    package enum AdmissionDelay: Sendable {
        case noRoom(RequestFailure)
        /// This many contenders of the session were already waiting for the same lock.
        case waiters(Int)
    }

    struct AdmissionDriverState {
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
    package var queuedCallCount: Int { core.withLock { $0.admission.queuedCount } }

    /// Requests room for a call. The caller must pass the ticket to ``returnTicket(_:)`` when the call has stopped
    /// waiting or has deleted its znodes. This method never calls `waiter` itself.
    package func requestAdmission(_ demand: AdmissionDemand, for waiter: any AdmissionWaiter) -> Admission {
        core.withLock { core in
            // The call's requests will fail with the reason why the session has ended.
            if case .ended = core.connectionStatus { return Admission(ticket: .init(key: .max), event: .admitted) }
            let (ticket, verdict) = core.admission.request(
                demand, for: waiter, otherBytes: core.ephemerals.bytes, mayOvertake: !core.admissionDriver.isAdmitting)
            switch verdict {
            case .admitted: return Admission(ticket: ticket, event: .admitted)
            case .queued:
                return Admission(ticket: ticket, event: core.shutdown.map { .shuttingDown($0.stage) }, isQueued: true)
            case .noRoom, .neverFits:
                let held = demand.caller.heldBytes
                let detail =
                    "the paths of this call's ephemeral znodes take \(demand.bytes) bytes"
                    + (held > 0 ? ", and those of the caller's other locks take \(held)" : "")
                    + ", but maximumEphemeralBytes is \(core.admission.limit); \(ZooKeeperError.Code.ephemeralRemedy)"
                return Admission(ticket: ticket, event: .rejected(.init(.tooManyEphemeralNodes, detail: detail)))
            }
        }
    }

    /// Records that an admitted call has entered its queue, or no longer waits there.
    ///
    /// - Parameter isWaiting: Whether the call now waits for other contenders.
    package func settle(_ ticket: AdmissionTicket, isWaiting: Bool) {
        changeAdmission { $0.admission.settle(ticket, isWaiting: isWaiting, $0.conditions) }
    }

    /// Frees a call's room, or removes it from the client's queue.
    package func returnTicket(_ ticket: AdmissionTicket) {
        // The waiter is released outside the lock, because its deinitializer may run.
        var waiter: (any AdmissionWaiter)?
        changeAdmission { waiter = $0.admission.remove(ticket, $0.conditions) }
        _ = waiter
    }

    /// Treats a queued call as nested at least this deeply.
    package func deepen(_ ticket: AdmissionTicket, to depth: Int) {
        changeAdmission { $0.admission.deepen(ticket, to: depth) }
    }

    /// Returns why a call is still waiting in the client, or `nil` if it is admitted or only waits for earlier entries.
    package func delay(of ticket: AdmissionTicket) -> AdmissionDelay? {
        core.withLock { core in
            switch core.admission.obstacle(for: ticket) {
            case .noRoom:
                .noRoom(
                    core.noRoomFailure(
                        "the timeout expired while the call waited for room, and the first waiting call needs "
                            + "\(core.admission.blockedBytes ?? 0) bytes"))
            case .waiters(let count): .waiters(count)
            case .backlog, nil: nil
            }
        }
    }

    /// Admits as many queued calls as possible.
    package func admitQueuedCalls() { changeAdmission { _ in } }

    private func changeAdmission(_ change: (inout Core) -> Void) {
        let isAdmitting = core.withLock { core in
            change(&core)
            guard core.admission.queuedCount > 0, !core.admissionDriver.isAdmitting else { return false }
            core.admissionDriver.isAdmitting = true
            return true
        }
        guard isAdmitting else { return }
        var lacksRoom = false
        batchRequests {
            while let (waiter, event) = nextAdmissionEvent(lacksRoom: &lacksRoom) {
                waiter.admissionChanged(event, in: self)
            }
        }
        if lacksRoom { auditIfDue() }
    }

    /// - Parameter lacksRoom: Set if a call lacks room that an audit might free.
    private func nextAdmissionEvent(lacksRoom: inout Bool) -> (any AdmissionWaiter, AdmissionEvent)? {
        core.withLock { core in
            guard let (waiter, verdict) = core.admission.next(otherBytes: core.ephemerals.bytes) else {
                core.admissionDriver.isAdmitting = false
                scheduleBacklogCheck(&core)
                return nil
            }
            if verdict == .admitted { return (waiter, .admitted) }
            lacksRoom = true
            return (waiter, .rejected(core.noRoomFailure("no room for a call that does not wait")))
        }
    }

    // MARK: Long waits

    private func scheduleBacklogCheck(_ core: inout Core) {
        guard core.admission.queuedCount > 0, !core.admissionDriver.isCheckScheduled else { return }
        core.admissionDriver.isCheckScheduled = true
        let arrival = core.admission.lastArrival
        TimerThread.shared.schedule(at: .now + Self.backlogCheckInterval) { [reference] in
            reference.session?.checkBacklog(upTo: arrival)
        }
    }

    private func checkBacklog(upTo arrival: UInt64) {
        let (lacksRoom, warning) = core.withLock { core -> (Bool, Logger.Metadata?) in
            core.admissionDriver.isCheckScheduled = false
            scheduleBacklogCheck(&core)
            // An outage is logged separately.
            guard core.connectionStatus == .connected, core.admissionDriver.nextWarning.map({ $0 <= .now }) ?? true,
                core.admission.hasQueuedCall(upTo: arrival)
            else { return (core.admission.isShortOfRoom, nil) }
            core.admissionDriver.nextWarning = .now + Self.backlogWarningInterval
            let metadata: Logger.Metadata = [
                "zookeeper.lock.calls": "\(core.admission.queuedCount)",
                "zookeeper.ephemeral.bytes": "\(core.ephemeralBytes)",
                "zookeeper.ephemeral.needed": "\(core.admission.blockedBytes ?? 0)",
                "zookeeper.ephemeral.limit": "\(core.admission.limit)",
            ]
            return (core.admission.isShortOfRoom, metadata)
        }
        if lacksRoom { auditIfDue() }
        guard let warning else { return }
        let message =
            lacksRoom
            ? "lock calls are waiting for room, because the next one would take the session too close to "
                + "maximumEphemeralBytes; \(ZooKeeperError.Code.ephemeralRemedy)"
            : "lock calls are waiting in the client, because they arrive faster than the servers can handle them"
        logger.report(.warning, "\(message)", metadata: warning)
    }
}

extension Session.Core {
    fileprivate var conditions: AdmissionQueue<any AdmissionWaiter>.Conditions {
        .init(writeLatency: writeLatency, sessionTimeout: timeout)
    }
}
