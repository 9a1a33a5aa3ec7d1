import ZooKeeper

/// The timers that end a hold: the cleanup after a loss, and the maximum hold.
extension HeldResource {
    // MARK: After a loss

    /// The time that a holder gets to stop if it is notified of a loss at the last moment.
    static var stopGracePeriod: Duration { .seconds(1) }

    /// Calls `remove` once the holder has had time to stop. If a body has started, its end deletes the znodes instead.
    ///
    /// Without this cleanup, an application that retains a lost lease or batch would block all other contenders for as
    /// long as its session is alive.
    func cleanUp(after reason: LossReason, _ remove: @escaping @Sendable (Self) -> Void) {
        // In this case ``forceRelease(after:)`` cleans up instead, after the holder's grace period.
        guard reason != .heldTooLong else { return }
        schedule(at: max(freezeValidity(), .now + Self.stopGracePeriod)) { holder in
            if holder.withHoldState({ $0.bodyStage }) == .notStarted { remove(holder) }
        }
    }

    /// Keeps a recovery of the session from extending a lost resource that has no body, and returns its validity.
    @discardableResult
    func freezeValidity() -> ContinuousClock.Instant {
        let current = Uptime(validUntil)
        return withHoldState { state in
            if state.bodyStage == .notStarted { state.finalValidity = state.finalValidity ?? current }
            return state.finalValidity ?? current
        }.instant
    }

    // MARK: Maximum hold

    /// Limits how long the resource is held, so that a holder that is alive but stuck cannot block others indefinitely.
    ///
    /// The holder is warned when 10% of `limit` remains, and the hold ends at the limit. After a further 10% of
    /// `limit`, anything that is still held is forcibly released. A progress report restarts the limit.
    func limitHold(to limit: Duration, from start: Uptime = .now) {
        let limit = limit.bounded
        let end = (start + limit).instant
        /// Starts the limit again if the holder has reported progress since `start`, and returns whether it did.
        @Sendable func restartAfterProgress(_ holder: Self) -> Bool {
            guard let progress = holder.withHoldState({ $0.lastProgress }), progress > start else { return false }
            holder.limitHold(to: limit, from: progress)
            return true
        }

        schedule(at: end - limit / 10) { holder in
            let hasRestarted = restartAfterProgress(holder)
            guard !hasRestarted else { return }
            holder.notify(.holdEnds(end))
            holder.schedule(at: end) { holder in
                let hasRestarted = restartAfterProgress(holder)
                guard !hasRestarted else { return }
                holder.endEarly(.heldTooLong)
                // Start the grace period at the notification, because a paused process has had no time to stop.
                holder.schedule(at: .now + limit / 10) { $0.forceRelease(after: limit) }
            }
        }
    }

    /// A holder that has lost its lease cannot postpone the forced release.
    func recordProgress() { withHoldState { if $0.loss == nil { $0.lastProgress = .now } } }

    private func schedule(at instant: ContinuousClock.Instant, _ body: @escaping @Sendable (Self) -> Void) {
        let timer = TimerThread.shared.schedule(at: instant) { [weak self] in
            guard let self, !isReleased else { return }
            withHoldState { $0.removeTimers(dueBy: instant) }
            body(self)
        }
        let isStored = withHoldState { $0.addTimer(timer, due: instant) }
        if !isStored { TimerThread.shared.cancel(timer) }
    }
}
