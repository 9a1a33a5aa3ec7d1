import Glibc
import ToolArguments
import ZooKeeper
import ZooKeeperLocks

/// What happens when the command has ended.
extension LockedRun {
    private static let patience = Duration.seconds(2)
    /// The longest clean-up once the time is over: enough for a server that answers.
    private static let lateness = Duration.milliseconds(150)
    /// The longest time to wait for a reader of the messages.
    private static let timeToRead = Duration.milliseconds(300)

    /// Keeps the lock after the command has ended, if `--hold-for` asks for that.
    ///
    /// - Returns: `ending` if there is nothing to wait for.
    mutating func keep(_ ending: RunEnding) -> RunEnding? {
        guard let holdFor = plan.holdFor, loss == nil, interruption == nil, !isStopping else { return ending }
        // Ctrl-C went only to the command, which had the terminal, but is meant for zklock, too.
        if isInterruptedAtTerminal || ending == .interrupted(tellingJob: true) { return ending }
        let rest = grant + holdFor - .now
        guard rest > .zero else { return ending }
        kept = ending
        TimerThread.shared.schedule(at: .now + rest) { [feed] in feed.yield(.heldLongEnough) }
        // A reader of the command's output must not wait for this. The guardian has the same descriptors.
        guardian.dismiss()
        StandardDescriptors.leave()
        voice.detail("the lock is kept for another \(rest.brief)")
        voice.show("zklock: \(plan.path): the command has ended, the lock is kept for another \(rest.brief)")
        return nil
    }

    /// Handles a signal while the lock is kept. It ends the wait, which is no failure of the command that has ended.
    /// Only an interrupt from a person is meant for the whole script.
    func signalWhileKeeping(_ number: Int32) -> RunEnding? {
        if Self.harmless.contains(number) { return nil }
        return number == SIGINT ? RunEnding(signal: number) : kept
    }

    /// Queues again after the leadership was lost. No process is left that acts as a leader.
    mutating func campaignAgain() {
        for timer in lastResorts { TimerThread.shared.cancel(timer) }
        guardian.end()
        (loss, isStopping, queue, own, lastResorts, isLastResort) = (nil, false, nil, nil, [], false)
        isAnnounced = false
        voice.error("\(plan.path): waiting to be elected again")
        begin = .now
        wait()
        tickLater()
    }

    /// Releases the lock, and ends the session and the guardian, within a short time.
    mutating func cleanUp() async {
        guardian.end()
        guardian.dismiss()
        waiter?.cancel()
        onlooker?.cancel()
        voice.clear()
        if let client {
            let isOver = Promise<Void>()
            TimerThread.shared.schedule(at: .now + (isLate ? Self.lateness : Self.patience)) { isOver.resolve(()) }
            Task { [lease] in
                await lease?.release()
                await client.close()
                isOver.resolve(())
            }
            // If this takes longer, the servers end the session by themselves, only later.
            await isOver.value()
        }
        // Waits here, since a container's first process may not collect the guardian.
        await guardian.ended()
        await voice.flush(within: Self.timeToRead)
    }
}
