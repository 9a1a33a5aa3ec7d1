/// Decides when a session leaves a server that has stalled with its connection open. It is a pure value, with no clock
/// or I/O.
///
/// Silence alone is no reason to leave, because the whole ensemble or this process may be paused. A temporary session
/// must commit twice while the connection stays silent:
///
/// 1. After 1/4 of the available time, the temporary session connects and commits.
/// 2. After half of the time, and at least 1/8 after the first commit, it commits again. If all servers had been paused,
///    the session's own would have responded by now.
/// 3. The session moves to the temporary session's server, and renews its lease.
///
/// The temporary session's responses arrive on the same event loop as the session's, so a busy client cannot overlook a response.
///
/// A holder keeps its lock if opening a connection takes at most 1/30 of the session timeout. If the leader is paused
/// or partitioned, that limit is 1/60, `syncLimit` ticks last at most 1/8 unless the client knows the tick, and the
/// election and the new leader's snapshot take less than a second. Behind a shared load balancer, each of the holder's
/// few attempts may reach the stalled server again.
///
/// A session without holders moves at most once per session timeout, and not while one of the application's writes is
/// pending.
struct FailoverPolicy: Sendable {
    enum Action: Hashable, Sendable {
        /// Open a temporary session that gives each server this long to respond. `isRetry` is set if an earlier temporary session has failed during
        /// the same silence.
        case openTemporary(limit: Duration, isRetry: Bool)
        case commitOnTemporary
        case closeTemporary
        /// Move the session to the temporary session's server.
        case move
        /// Call again at this time, or after the next event.
        case wait(until: Uptime?)
    }

    private enum Phase: Sendable {
        case idle
        case connecting
        case ready(lastCommit: Uptime?)
        case committing(since: Uptime, isSecond: Bool)
        case confirmed
        case finished
    }

    private var phase = Phase.idle
    /// When the latest temporary session was opened, and for which silence.
    private var temporary: (start: Uptime, silence: Session.Silence)?
    private var earliestTemporary = Uptime.origin
    /// The start of the latest temporary session whose write had not committed when the client's own server responded.
    private var lastSlowTemporary: Uptime?
    private var lastMove: Uptime?
    private let jitter: Double

    /// - Parameter jitter: A random number in `0..<1`, which keeps the clients of one server from probing together.
    init(jitter: Double) { self.jitter = jitter }

    /// Decides whether the session leaves a server that has stopped responding. It moves to another connection only
    /// after a temporary session has committed twice during the same silence.
    ///
    /// - Parameter silence: The current period without a response, or `nil` if no request is waiting for one, the
    ///   session is not connected, or it should wait the silence out. Its `step` is 1/4 of the time that is available
    ///   for the move.
    mutating func nextAction(at now: Uptime, during silence: Session.Silence?) -> Action {
        if case .idle = phase {
            guard let silence else { return .wait(until: nil) }
            return openTemporaryIfDue(at: now, during: silence)
        }
        guard let silence, silence.start == temporary?.silence.start else { return closeNeedlessTemporary() }
        switch phase {
        case .connecting: return .wait(until: now + silence.step)
        case .ready(let lastCommit):
            // Delay the second commit. If all servers were only paused, the session's own responds in the meantime.
            if let lastCommit, let start = temporary?.start {
                let due = max(start + silence.step, lastCommit + silence.step / 2)
                guard now >= due else { return .wait(until: due) }
            }
            phase = .committing(since: now, isSecond: lastCommit != nil)
            return .commitOnTemporary
        case .committing(let start, _) where now < start + silence.step: return .wait(until: start + silence.step)
        case .confirmed:
            phase = .finished
            lastMove = now
            return .move
        // The commit has timed out, the temporary session has failed, or the session has moved.
        case .idle, .committing, .finished:
            phase = .idle
            return .closeTemporary
        }
    }

    /// Opens a temporary session, which shows whether the ensemble works while the session's server is silent.
    ///
    /// The temporary session is due after one step, which is 1/4 of the time that is available for moving to another server, or up
    /// to 1/5 less because of the jitter. An earlier temporary session or a recent move can postpone it.
    private mutating func openTemporaryIfDue(at now: Uptime, during silence: Session.Silence) -> Action {
        var due = max(earliestTemporary, silence.start + silence.step * (1 - jitter / 5))
        // A large response on a slow link stalls every connection. Unless a holder is at risk, let the request that
        // was repeated after the last move finish.
        let hasHolder = silence.deadline != nil
        if !hasHolder, let lastMove { due = max(due, lastMove + silence.timeout) }
        guard now >= due else { return .wait(until: due) }
        let isRetry = temporary?.silence.start == silence.start
        // The second commit is timed from `start`. The caller may notice a silence only at the lease's next renewal,
        // which must not postpone the move, so a late first temporary session is backdated.
        let start = isRetry ? now : min(now, max(due, silence.start + silence.step))
        phase = .connecting
        temporary = (start, silence)
        earliestTemporary = now + silence.step / 2
        return .openTemporary(limit: silence.step, isRetry: isRetry)
    }

    /// Closes the temporary session, because the silence of the session's own server
    /// has ended. The temporary session counts as slow if it had not committed by then.
    private mutating func closeNeedlessTemporary() -> Action {
        switch phase {
        case .connecting, .ready(lastCommit: nil), .committing(_, isSecond: false):
            // If this happens repeatedly, the whole ensemble is slow. Do not add a temporary session to each of its requests.
            if let (start, silence) = temporary, let lastSlowTemporary, start - lastSlowTemporary < silence.timeout {
                earliestTemporary = start + silence.timeout / 2
            }
            lastSlowTemporary = temporary?.start
        case .idle, .ready, .committing, .confirmed, .finished: break
        }
        phase = .idle
        return .closeTemporary
    }

    mutating func recordConnection() {
        if case .connecting = phase { phase = .ready(lastCommit: nil) }
    }

    mutating func recordCommit(at now: Uptime) {
        if case .committing(_, let isSecond) = phase { phase = isSecond ? .confirmed : .ready(lastCommit: now) }
    }

    mutating func recordTemporaryFailure() {
        if case .idle = phase { return }
        phase = .finished
    }
}

extension Session.Silence {
    /// A quarter of the time until the first holder must stop. The lower limit keeps a client whose lease is running
    /// out from mistaking the gap between two responses for a stall.
    fileprivate var step: Duration { min(max(deadline.map { $0 - start } ?? timeout, timeout / 8), timeout / 3) / 4 }
}
