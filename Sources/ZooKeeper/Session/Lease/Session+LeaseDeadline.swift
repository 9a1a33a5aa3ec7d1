import _ZooKeeperMutex

/// Stops the holders when the session's lease is about to end.
///
/// Exclusion depends on this happening in time, so it runs on a thread that does nothing else. The ordinary timer thread
/// then advances the holders' state machines, and reports the losses.
extension Session {
    package var stopMargin: Duration { core.withLock { $0.lease.intervals.stopMargin } }

    func scheduleDeadline(_ core: inout Core) {
        guard let due = core.lease.deadline else { return }
        if let timer = core.lease.deadlineTimer {
            guard due < timer.due else { return }
            TimerThread.leaseDeadlines.cancel(timer.id)
        }
        let id = TimerThread.leaseDeadlines.schedule(atUptime: due) { [reference] in
            reference.session?.stopExpiredHolders(timerDue: due)
        }
        core.lease.deadlineTimer = (id, due)
    }

    private func stopExpiredHolders(timerDue: Uptime) {
        let ended = core.withLock { core in
            // The timer may have been replaced just as it fired.
            if core.lease.deadlineTimer?.due == timerDue { core.lease.deadlineTimer = nil }
            defer { scheduleDeadline(&core) }
            return core.lease.endExpiredGrants(at: .now)
        }
        guard !ended.isEmpty else { return }
        // Exclusion depends on this thread being punctual, so it only stops the holders. The ordinary timer thread
        // then reports their losses.
        for onEnd in ended { onEnd(.mustStop(sessionEnd: nil)) }
        TimerThread.shared.schedule(at: .now) { for onEnd in ended { onEnd(.leaseEnded) } }
    }

    /// Stops all holders of a session that has ended. Its observers can take arbitrarily long, so this must precede them.
    func stopAllHolders(sessionEnd code: ZooKeeperError.Code) {
        for onEnd in core.withLock({ $0.lease.endGrants() }) { onEnd(.mustStop(sessionEnd: code)) }
        if let timer = core.withLock({ $0.lease.deadline == nil ? $0.lease.deadlineTimer.take() : nil }) {
            TimerThread.leaseDeadlines.cancel(timer.id)
        }
    }
}
