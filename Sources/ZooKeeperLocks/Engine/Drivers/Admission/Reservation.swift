import ZooKeeper
import _ZooKeeperMutex

/// A call's place in its session's admission queue and, once it is admitted, the room for its znodes.
struct Reservation: Sendable {
    let admission: AdmissionDriver
    let session: Session
    let ticket: AdmissionDriver.Queue.Ticket
    let bytes: Int
    /// When the call requested admission.
    let arrival: Uptime

    func advance(to stage: AdmissionDriver.Queue.Stage) {
        admission.update(in: session) { $0.advance(ticket, to: stage, $1) }
    }

    /// The caller must retain the waiter, so that it is not deallocated under the session's mutex.
    func end() { admission.update(in: session) { _ = $0.remove(ticket, $1) } }

    /// Returns the ``delay`` and ends the reservation, in one step.
    func expire() -> AdmissionDelay? {
        var delay: AdmissionDelay?
        admission.update(in: session) { queue, conditions in
            delay = queue.delay(of: ticket, conditions)
            _ = queue.remove(ticket, conditions)
        }
        return delay
    }

    /// How long the session's most recent write took.
    var writeLatency: Duration? {
        var latency: Duration?
        admission.withState(in: session) { latency = $1.writeLatency }
        return latency
    }

    var delay: AdmissionDelay? {
        var delay: AdmissionDelay?
        admission.withState(in: session) { delay = $0.queue.delay(of: ticket, $1) }
        return delay
    }
}
