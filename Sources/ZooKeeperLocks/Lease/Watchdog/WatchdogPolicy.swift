import ZooKeeper

/// Decides when a watchdog kills the process, and when it must keep the session's lease alive. It is a pure value.
struct WatchdogPolicy: Sendable {
    /// What the session's heartbeats do for the watchdog. A lost contender sends none of its own.
    enum Heartbeats: Sendable {
        /// They have not started, or a downgrade has replaced the znodes that they check.
        case notStarted
        /// They count as a holder's, for which the session leaves a silent server in time.
        case forHolder
        /// They continue, but stopped counting as a holder's when the lease reached its stop margin.
        case withoutHolder
        case foundNodeMissing
    }

    struct Observation: Sendable {
        var validUntil: Uptime
        var stopMargin: Duration
        var loss: LossReason?
        /// Whether the client has begun to release the lock, or to end the turn.
        var isReleased: Bool = false
        /// See ``HoldState/isOverdue``.
        var isOverdue: Bool = false
        /// Whether a shutdown has stopped waiting for the holders.
        var isAbandoned: Bool = false
        var hasLeftQueue: Bool = false
        var hasSessionEnded: Bool = false
        var heartbeats: Heartbeats = .notStarted
    }

    enum Decision: Equatable, Sendable {
        case killNow
        case kill(at: Uptime, startsHeartbeats: Bool)
    }

    /// One stop margin after the client learned that the lock may have passed to another holder.
    private var endOfMargin: Uptime?

    /// Decides when to kill the process, if the `withWatchdog` closure is still running then.
    mutating func decide(_ lease: Observation, at now: Uptime) -> Decision {
        // The closure has already used up its time to stop if the lock is forcibly released after `maximumHold`, or if
        // a shutdown has abandoned its wait for the holders.
        let isForciblyReleased = lease.isReleased && lease.isOverdue
        if isForciblyReleased || lease.isAbandoned { return .killNow }

        if lease.mayHavePassedOn {
            // Another holder may be running. From the first such observation, the closure gets the usual time that a
            // cancelled body has to stop, but never more than the lease.
            let end = endOfMargin ?? now + lease.stopMargin
            endOfMargin = end
            return .kill(at: min(end, lease.validUntil), startsHeartbeats: false)
        }

        // Forget an earlier margin, because a missing znode can turn out to have been replaced by a downgrade.
        endOfMargin = nil
        return .kill(at: lease.validUntil, startsHeartbeats: lease.needsHeartbeats(at: now))
    }
}

extension WatchdogPolicy.Observation {
    fileprivate var mayHavePassedOn: Bool {
        isReleased || hasLeftQueue || hasSessionEnded || loss == .nodeDeleted || heartbeats == .foundNodeMissing
    }

    fileprivate func needsHeartbeats(at now: Uptime) -> Bool {
        switch heartbeats {
        case .notStarted: loss != nil
        // Until the lease has recovered, the session would immediately drop the holder again.
        case .withoutHolder: now < validUntil - stopMargin
        case .forHolder, .foundNodeMissing: false
        }
    }
}
