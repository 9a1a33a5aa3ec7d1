import Glibc
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

/// The phase after the command has exited.
extension LockedRun {
    private static let cleanupTimeout = Duration.seconds(2)
    /// The clean-up limit after a timeout. It is short, but sufficient for a responsive server.
    private static let shortCleanupTimeout = Duration.milliseconds(150)
    /// How long to wait for pending messages to be written before exiting.
    private static let finalFlushTimeout = Duration.milliseconds(300)

    /// Keeps holding the lock after the command has exited, if `--hold-for` requires it.
    ///
    /// - Returns: `ending` if zklock can exit now, or `nil` if it has to keep holding the lock.
    mutating func holdAfterExit(_ ending: RunOutcome) -> RunOutcome? {
        guard let holdFor = plan.holdFor, loss == nil, interruption == nil, !isStopping else { return ending }
        // Only the command received Ctrl-C, because it owned the terminal, but the user meant to interrupt zklock too.
        if isInterruptedAtTerminal || ending == .interrupted(signalsJob: true) { return ending }
        let remaining = grantTime + holdFor - .now
        guard remaining > .zero else { return ending }
        pendingOutcome = ending
        TimerThread.shared.schedule(at: .now + remaining) { [continuation] in continuation.yield(.holdForElapsed) }
        // Close standard output so that a reader of the command's output sees EOF now. The guardian shares the
        // descriptors, so it has to exit too.
        guardian.shutDown()
        StandardDescriptors.detachInputAndOutput()
        reporter.detail("holding the lock for another \(remaining.brief)")
        reporter.show("zklock: \(plan.path): the command has exited; holding the lock for another \(remaining.brief)")
        return nil
    }

    /// Handles a signal during the `--hold-for` period. The signal ends that period, but zklock still exits with the
    /// command's status, because the command did not fail. The exception is SIGINT, with which the user means to
    /// interrupt the whole script.
    mutating func handleSignalAfterExit(_ number: Int32) -> RunOutcome? {
        if Self.nonFatalSignals.contains(number) { return nil }
        interruption = number
        return number == SIGINT ? RunOutcome(signal: number) : pendingOutcome
    }

    /// Rejoins the queue after leadership was lost. By this point, all processes of the previous term have exited.
    mutating func rejoinElection() {
        for timer in fallbackKillTimers { TimerThread.leaseDeadlines.cancel(timer) }
        guardian.stopDeadlineUpdates()
        loss = nil
        isStopping = false
        stopReason = nil
        queue = nil
        ownNode = nil
        fallbackKillTimers = []
        usedFallbackKill = false
        isAnnounced = false
        reporter.error("\(plan.path): waiting to be elected again")
        waitStart = .now
        wait()
        scheduleTick()
    }

    /// Releases the lock, closes the session and shuts down the guardian.
    ///
    /// - Returns: `ending`, unless SIGINT has interrupted the release.
    mutating func cleanUp(_ ending: RunOutcome) async -> RunOutcome {
        var ending = ending
        guardian.stopDeadlineUpdates()
        guardian.shutDown()
        waiter?.cancel()
        queueObserver?.cancel()
        reporter.clear()
        if let client {
            let deadline = ContinuousClock.now + (hasTimedOut ? Self.shortCleanupTimeout : Self.cleanupTimeout)
            ending = await release(client, ending, earlyDeadline: deadline)
            let finished = Promise<Void>()
            Task {
                await client.close()
                finished.resolve(())
            }
            // If the time limit is reached first, the servers will expire the session later.
            await finished.value(until: max(deadline, .now + Self.shortCleanupTimeout), isCancellable: false)
        }
        // Reap the guardian here, because PID 1 in a container may not reap orphans.
        await guardian.waitForExit()
        await reporter.flush(within: Self.finalFlushTimeout)
        return ending
    }

    /// Waits until the run's znodes are deleted, and reports if they remain.
    ///
    /// - Parameter earlyDeadline: When to stop waiting if zklock does not hold the lock, or the run is interrupted.
    /// - Returns: `ending`, unless SIGINT has interrupted the release.
    private mutating func release(
        _ client: ZooKeeperClient, _ ending: RunOutcome, earlyDeadline: ContinuousClock.Instant
    ) async -> RunOutcome {
        func limitWait() {
            TimerThread.shared.schedule(at: earlyDeadline) { [continuation] in continuation.yield(.releaseEnded) }
        }
        // Unless `--max-hold` or an operator requested it, a stop means that the lock was lost or in doubt, or that the
        // guardian was killed. The lock then does not count as held, even if the lease is valid.
        let wasStopped = stopReason != nil
        let wasStopRequested = earlyEnd != nil
        let wasStoppedByFailure = wasStopped && !wasStopRequested
        let isHeld = lease?.isHeld == true && !wasStoppedByFailure
        if !isHeld || wasAskedToExit { limitWait() }
        // SIGINT can also have killed the command without zklock's knowledge, in which case only the outcome shows it.
        if case .interrupted = ending { limitWait() }
        var endingIfNodesRemain = ending
        Task { [lease, continuation] in
            await lease?.release()
            await client.waitForContendersToLeave(atMost: Release.timeout(client))
            continuation.yield(.releaseEnded)
        }
        waiting: for await event in events {
            switch event {
            case .releaseEnded: break waiting
            // The grant arrived just as the wait ended.
            case .acquired(let lease): Task { await lease.release() }
            case .signal(let number) where Self.nonFatalSignals.contains(number): _ = await signalWithoutCommand(number)
            case .signal(let number):
                // The run has already ended, so a signal normally only shortens the wait. If the release then fails
                // after SIGINT, zklock terminates by that signal, because only that stops the script that started it.
                if number == SIGINT, case .exit = ending { endingIfNodesRemain = RunOutcome(signal: number) }
                limitWait()
            default: break
            }
        }
        guard client.hasContenders else { return ending }
        // After a timeout, a working server may just be slower than the limit, and will still process the requests.
        let isServerOnlySlow = lease == nil && hasTimedOut && client.state == .connected
        if isServerOnlySlow { return ending }
        reporter.error(Release.failure(at: plan.path, wasHeld: lease != nil, client))
        return endingIfNodesRemain
    }
}
