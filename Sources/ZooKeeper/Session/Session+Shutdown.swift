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

    fileprivate enum ShutdownChange {
        /// The shutdown had already reached the stage.
        case unchanged
        /// The stage is new, and shares the promise of the previous one.
        case newStage
        /// The stage is new, and so is its promise, which nothing is set up to resolve yet.
        case newStageAndPromise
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
        let (finished, change) = core.withLock { $0.advanceShutdown(to: stage) }
        if case .ended = connectionStatus {
            finished.resolve(())
            return finished
        }
        if change != .unchanged {
            delegate?.session(self, willShutDown: stage)
            notify(.shuttingDown(stage))
        }
        // The first stage gets a new promise, and so may one whose predecessor has finished. A promise that is reused
        // needs nothing more, because it is resolved already or the call that created it starts its checks.
        if change == .newStageAndPromise {
            let isDelayedByObserver = core.withLock { $0.shutdownDelayCount != 0 }
            if isDelayedByObserver { checkForHolders() } else { finished.resolve(()) }
        }
        return finished
    }

    /// Checks the shutdown periodically, and resolves its promise when it has nothing left to wait for.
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

    /// Starts the shutdown or moves it on to `stage`, and returns the promise of the stage that it is then in.
    fileprivate mutating func advanceShutdown(to stage: ShutdownStage) -> (Promise<Void>, Session.ShutdownChange) {
        if let previous = shutdown {
            guard previous.stage < stage else { return (previous.finished, .unchanged) }
            // A waiter may have been granted its lock since the previous stage finished, so do not reuse a resolved
            // promise. The exception is a stage that has timed out waiting for the servers to delete znodes. If they
            // are still silent and the session still holds nothing, a new stage would only repeat that wait.
            let isStillIdle = previous.wasIdle && holdsNothing
            let hasTimedOut = isStillIdle && silence.length(at: .now) >= Session.cleanupTimeout
            let isUnresolved = previous.finished.current == nil
            if isUnresolved || hasTimedOut {
                shutdown?.stage = stage
                return (previous.finished, .newStage)
            }
        }
        let next = Session.Shutdown(stage: stage)
        shutdown = next
        return (next.finished, .newStageAndPromise)
    }

    /// Returns the shutdown's promise if it has nothing left to wait for.
    fileprivate mutating func checkShutdown(at now: Uptime) -> Promise<Void>? {
        let isAlreadyResolved = shutdown?.finished.current != nil
        if isAlreadyResolved { return shutdown?.finished }
        let wasIdle = shutdown?.wasIdle == true
        let isIdle = holdsNothing
        shutdown?.wasIdle = isIdle
        // Two consecutive checks must find the session idle, which leaves its contenders time to delete their znodes.
        guard wasIdle, isIdle else { return nil }

        // Wait for unfinished work only while it can make progress. `cleanups` counts the bulk deletions of znodes, and
        // `records` those that also record finished work, which the end of the session would not do.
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
