import Glibc
import ToolArguments
import ZooKeeper
import ZooKeeperLocks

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
    func handleSignalAfterExit(_ number: Int32) -> RunOutcome? {
        if Self.nonFatalSignals.contains(number) { return nil }
        return number == SIGINT ? RunOutcome(signal: number) : pendingOutcome
    }

    /// Rejoins the queue after leadership was lost. By this point, all processes of the previous term have exited.
    mutating func rejoinElection() {
        for timer in fallbackKillTimers { TimerThread.shared.cancel(timer) }
        guardian.stopDeadlineUpdates()
        (loss, isStopping, queue, ownNode, fallbackKillTimers, usedFallbackKill) = (nil, false, nil, nil, [], false)
        isAnnounced = false
        reporter.error("\(plan.path): waiting to be elected again")
        waitStart = .now
        wait()
        scheduleTick()
    }

    /// Releases the lock, closes the session and shuts down the guardian, with a short time limit.
    mutating func cleanUp() async {
        guardian.stopDeadlineUpdates()
        guardian.shutDown()
        waiter?.cancel()
        queueObserver?.cancel()
        reporter.clear()
        if let client {
            let finished = Promise<Void>()
            TimerThread.shared.schedule(at: .now + (hasTimedOut ? Self.shortCleanupTimeout : Self.cleanupTimeout)) {
                finished.resolve(())
            }
            Task { [lease] in
                await lease?.release()
                await client.close()
                finished.resolve(())
            }
            // If the time limit is reached first, the servers will expire the session later.
            await finished.value()
        }
        // Reap the guardian here, because PID 1 in a container may not reap orphans.
        await guardian.waitForExit()
        await reporter.flush(within: Self.finalFlushTimeout)
    }
}
