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
        /// Open a probe that gives each server this long to respond.
        case openProbe(limit: Duration)
        case commitOnProbe
        case closeProbe
        /// Move the session to the probe's server.
        case move
        /// Call again at this time, or after the next event.
        case wait(until: Uptime?)
    }

    private enum Phase: Sendable {
        case idle
        case connecting
        /// The first commit is due immediately, and the second one step after the first has succeeded.
        case ready(lastCommit: Uptime?)
        case committing(since: Uptime, isSecond: Bool)
        case confirmed
        case finished
    }

    private var phase = Phase.idle
    /// When the latest probe was opened, and for which silence.
    private var probe: (start: Uptime, silence: Session.Silence)?
    private var earliestProbe = Uptime.origin
    private let jitter: Double

    /// - Parameter jitter: A random number in `0..<1`, which keeps the clients of one server from probing together.
    init(jitter: Double) { self.jitter = jitter }

    /// - Parameter silence: The current silence, or `nil` if no heartbeat is waiting for a response.
    mutating func nextAction(at now: Uptime, during silence: Session.Silence?) -> Action {
        if case .idle = phase {
            guard let silence else { return .wait(until: nil) }
            let due = max(earliestProbe, silence.start + silence.step * (1 - jitter / 5))
            guard now >= due else { return .wait(until: due) }
            (phase, probe, earliestProbe) = (.connecting, (now, silence), now + silence.step / 2)
            return .openProbe(limit: silence.step)
        }
        guard let silence, silence.start == probe?.silence.start else { return closeNeedlessProbe() }
        switch phase {
        case .connecting: return .wait(until: now + silence.step)
        case .ready(let lastCommit):
            if let lastCommit, now < lastCommit + silence.step { return .wait(until: lastCommit + silence.step) }
            phase = .committing(since: now, isSecond: lastCommit != nil)
            return .commitOnProbe
        case .committing(let start, _) where now < start + silence.step: return .wait(until: start + silence.step)
        case .confirmed:
            phase = .finished
            return .move
        case .idle, .committing, .finished:
            phase = .idle
            return .closeProbe
        }
    }

    private mutating func closeNeedlessProbe() -> Action {
        switch phase {
        case .connecting, .ready(lastCommit: nil), .committing(_, isSecond: false):
            // The probe was no faster, so the whole ensemble is slow. Do not add a probe to each of its heartbeats.
            if let probe { earliestProbe = probe.start + probe.silence.timeout / 2 }
        case .idle, .ready, .committing, .confirmed, .finished: break
        }
        phase = .idle
        return .closeProbe
    }

    mutating func recordConnection() {
        if case .connecting = phase { phase = .ready(lastCommit: nil) }
    }

    mutating func recordCommit(at now: Uptime) {
        if case .committing(_, let isSecond) = phase { phase = isSecond ? .confirmed : .ready(lastCommit: now) }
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
