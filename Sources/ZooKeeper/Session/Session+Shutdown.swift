import Locking

/// How far the shutdown of a client has progressed.
package enum ShutdownStage: Comparable, Sendable {
    /// Waiters leave their queues, and holders may finish their work.
    case draining
    /// Holders have to stop. The session stays open only until they have.
    case closing
}

/// Keeps a session open until its holders have finished.
extension Session {
    struct Shutdown: Sendable {
        var stage: ShutdownStage
        /// Resolves when nothing in the session is worth waiting for.
        let isOver = Promise<Void>()
        /// Whether nothing was held at the previous check.
        var heldNothing = false
    }

    /// How long a shutdown waits for contenders that hold nothing and only have to delete their znodes.
    private static let cleanupTimeout = Duration.seconds(1)

    /// Whether a shutdown has reached this session. Tests wait for it; recipes ask the client instead.
    var isShuttingDown: Bool { core.withLock { $0.shutdown != nil } }

    /// Notifies all observers of a new stage of the shutdown.
    ///
    /// - Returns: A promise that resolves when no observer delays the shutdown any longer, when the session ends, or
    ///   when nothing has been held for a second. In the last case only znodes remain to be deleted, which requires a
    ///   connection that may not exist. A cleanup announced by ``cleanUpBegins()`` is awaited while writes succeed.
    func beginShutdown(_ stage: ShutdownStage) -> Promise<Void> {
        let (isOver, isNewStage, isNewWait) = core.withLock { core in
            if let shutdown = core.shutdown, shutdown.stage >= stage { return (shutdown.isOver, false, false) }
            // A waiter may have been granted its lock since the previous stage ended, so that result does not count.
            let pending = core.shutdown?.isOver.current == nil ? core.shutdown : nil
            var shutdown = pending ?? Shutdown(stage: stage)
            shutdown.stage = stage
            core.shutdown = shutdown
            return (shutdown.isOver, true, pending == nil)
        }
        if case .ended = link {
            isOver.resolve(())
            return isOver
        }
        if isNewStage { notify(.shuttingDown(stage)) }
        guard isNewWait else { return isOver }
        if core.withLock({ $0.delaying == 0 }) { isOver.resolve(()) } else { checkForHolders() }
        return isOver
    }

    /// Makes a shutdown wait for the deletion of many znodes, until ``cleanUpEnds()``.
    package func cleanUpBegins() { core.withLock { $0.cleanUps += 1 } }
    package func cleanUpEnds() { core.withLock { $0.cleanUps -= 1 } }

    /// Makes a shutdown wait for a holder that has lost its lease but may still be working. Its znodes keep other
    /// clients out for as long as the session is alive.
    ///
    /// - Returns: The function to call, once, when the holder has stopped.
    package func delayShutdownForStoppingHolder() -> @Sendable () -> Void {
        core.withLock { $0.stoppingHolders += 1 }
        let (observer, _) = observe(delaysShutdown: true) { _ in }
        return { [self] in
            core.withLock { $0.stoppingHolders -= 1 }
            removeObserver(observer)
        }
    }

    private func checkForHolders() {
        TimerThread.shared.schedule(at: .now + Self.cleanupTimeout) { [weak self] in
            guard let self else { return }
            let isOver = core.withLock { core -> Promise<Void>? in
                if core.shutdown?.isOver.current != nil { return core.shutdown?.isOver }
                let heldNothing = core.shutdown?.heldNothing ?? true
                let holdsNothing = core.lease.holdings == 0 && core.stoppingHolders == 0
                core.shutdown?.heldNothing = holdsNothing
                let lastWrite = core.lease.clock.proofs.last?.end
                let isCleaningUp = core.cleanUps > 0 && lastWrite.map { $0 + Self.cleanupTimeout > .now } ?? false
                return heldNothing && holdsNothing && !isCleaningUp ? core.shutdown?.isOver : nil
            }
            if let isOver { isOver.resolve(()) } else { checkForHolders() }
        }
    }
}

extension RequestFailure {
    package static let shuttingDown = RequestFailure(
        .closed, wasNeverSent: true,
        detail: "the service or its client is shutting down, so the call does not wait; retry on another instance")
}
