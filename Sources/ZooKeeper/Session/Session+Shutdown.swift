import _ZooKeeperMutex

/// How far the shutdown of a client has progressed.
package enum ShutdownStage: Comparable, Sendable {
    /// Waiters leave their queues, and holders may finish their work.
    case draining
    /// Holders must stop. The session stays open only until they have stopped.
    case closing
}

/// Keeps a session open until its holders have finished.
extension Session {
    struct Shutdown: Sendable {
        var stage: ShutdownStage
        /// Resolves when the shutdown has nothing left to wait for in this session.
        let finished = Promise<Void>()
        /// Whether the session held nothing at the latest check.
        var wasIdle: Bool = false
    }

    /// How long a shutdown waits for contenders that hold nothing and only have to delete their znodes.
    fileprivate static let cleanupTimeout = Duration.seconds(1)

    /// Notifies all observers of a new stage of the shutdown.
    ///
    /// - Returns: A promise that resolves when no observer delays the shutdown any longer, when the session ends, or
    ///   when the session has held no grants for one second. In the last case, the only remaining work is to delete
    ///   znodes, which requires a connection that may not exist. The shutdown also waits for the delegate's cleanups,
    ///   for as long as writes keep succeeding, and for records of finished work, for as long as a backlog keeps moving.
    func beginShutdown(_ stage: ShutdownStage) -> Promise<Void> {
        let (finished, isNewStage, isNewWait) = core.withLock { core in
            if let shutdown = core.shutdown, shutdown.stage >= stage { return (shutdown.finished, false, false) }
            // A waiter may have been granted its lock since the previous stage finished, so do not reuse a resolved
            // promise, unless that stage has already timed out waiting for the servers.
            let hasTimedOut =
                core.shutdown?.wasIdle == true && core.holdsNothing
                && core.silence.length(at: .now) >= Self.cleanupTimeout
            let pending = core.shutdown?.finished.current == nil || hasTimedOut ? core.shutdown : nil
            var shutdown = pending ?? Shutdown(stage: stage)
            shutdown.stage = stage
            core.shutdown = shutdown
            return (shutdown.finished, true, pending == nil)
        }
        if case .ended = connectionStatus {
            finished.resolve(())
            return finished
        }
        if isNewStage {
            delegate?.session(self, willShutDown: stage)
            notify(.shuttingDown(stage))
        }
        guard isNewWait else { return finished }
        if core.withLock({ $0.shutdownDelayCount == 0 }) { finished.resolve(()) } else { checkForHolders() }
        return finished
    }

    private func checkForHolders() {
        TimerThread.shared.schedule(at: .now + Self.cleanupTimeout) { [weak self] in
            guard let self else { return }
            let finished = core.withLock { $0.checkShutdown(at: .now) }
            if let finished { finished.resolve(()) } else { checkForHolders() }
        }
    }
}

extension Session.Core {
    fileprivate var holdsNothing: Bool {
        guard lease.grantCount == 0 else { return false }
        guard let delegate else { return true }
        return delegate.unfinishedWork.stoppingHolders == 0
    }

    /// Returns the shutdown's promise if it has nothing left to wait for.
    fileprivate mutating func checkShutdown(at now: Uptime) -> Promise<Void>? {
        if shutdown?.finished.current != nil { return shutdown?.finished }
        let wasIdle = shutdown?.wasIdle == true
        let isIdle = holdsNothing
        shutdown?.wasIdle = isIdle
        guard wasIdle, isIdle else { return nil }

        let work = delegate?.unfinishedWork ?? UnfinishedWork()
        let hasRecentWrite = lease.clock.quorumWrites.last.map { $0.end + Session.cleanupTimeout > now } ?? false
        if work.cleanups > 0, hasRecentWrite { return nil }
        if work.records > 0, isBacklogMoving(at: now) { return nil }
        return shutdown?.finished
    }
}

extension RequestFailure {
    package static let shuttingDown = RequestFailure(
        .closed, wasNeverSent: true,
        detail: "the service or its client is shutting down, so the call does not wait; retry on another instance")
}
