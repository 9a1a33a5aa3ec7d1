/// Decides when a session leaves a server that has stalled with its connection open. It is a pure value, with no clock
/// or I/O.
///
/// Silence alone is no reason to leave, because the whole ensemble or this process may be paused. A temporary session,
/// the *probe*, must commit twice while the connection stays silent:
///
/// | Share of the available time | Step |
/// |---|---|
/// | 1/4 | The probe connects and commits. |
/// | Another 1/4 | The probe commits again. If all servers had been paused, ours would have responded by now. |
/// | The rest | The session moves to the probe's server, and renews its lease. |
///
/// The probe's responses arrive on the same event loop as the session's, so a busy client cannot overlook a response.
struct FailoverPolicy: Sendable {
    enum Action: Hashable, Sendable {
        /// Open a probe that gives each server this long to respond, and commit on it.
        case openProbe(limit: Duration)
        case commitOnProbe
        case closeProbe
        /// Move the session to the probe's server.
        case move
        /// Call again at this time, or after the next event.
        case wait(until: Uptime?)
    }

    private enum Phase: Sendable {
        case idle(notBefore: Uptime)
        case firstCommit
        case pausing(since: Uptime)
        case secondCommit
        case confirmed
        case finished
    }

    private var phase = Phase.idle(notBefore: .origin)
    /// The start of the silence that the probe was opened for.
    private var probedSilence = Uptime.origin
    private let jitter: Double

    /// - Parameter jitter: A random number in `0..<1`, which keeps the clients of one server from probing together.
    init(jitter: Double) { self.jitter = jitter }

    /// - Parameter silence: The current silence, or `nil` if no heartbeat is waiting for a response.
    mutating func nextAction(at now: Uptime, during silence: Session.Silence?) -> Action {
        if case .idle(let notBefore) = phase {
            guard let silence else { return .wait(until: nil) }
            let due = max(notBefore, silence.start + silence.step * (1 - jitter / 5))
            guard now >= due else { return .wait(until: due) }
            (phase, probedSilence) = (.firstCommit, silence.start)
            return .openProbe(limit: silence.step)
        }
        guard let silence, silence.start == probedSilence else {
            phase = .idle(notBefore: now)
            return .closeProbe
        }
        switch phase {
        case .idle, .firstCommit, .secondCommit: return .wait(until: now + silence.step)
        case .pausing(let start):
            guard now >= start + silence.step else { return .wait(until: start + silence.step) }
            phase = .secondCommit
            return .commitOnProbe
        case .confirmed:
            phase = .finished
            return .move
        case .finished:
            phase = .idle(notBefore: now + silence.step / 2)
            return .closeProbe
        }
    }

    mutating func recordCommit(at now: Uptime) {
        if case .firstCommit = phase { phase = .pausing(since: now) }
        if case .secondCommit = phase { phase = .confirmed }
    }

    mutating func recordProbeFailure() {
        if case .idle = phase { return }
        phase = .finished
    }
}

extension Session.Silence {
    /// A quarter of the time until the first holder must stop. The lower limit keeps a client whose lease is running
    /// out from mistaking the gap between two responses for a stall.
    fileprivate var step: Duration { min(max(deadline.map { $0 - start } ?? timeout, timeout / 8), timeout / 3) / 4 }
}
