import Glibc
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

/// One execution of `zklock run` or `zklock elect`. It waits for the lock, has the guardian run the command, and
/// reports the outcome. All inputs arrive as events, which are handled one at a time.
struct LockedRun {
    enum Event: Sendable {
        case connecting(ZooKeeperClient)
        case connected(ZooKeeperClient)
        case state(SessionState)
        case position(QueuePosition)
        case queue(QueueSnapshot)
        case acquired(Lease)
        case failed(any Error)
        /// No server responded within the connection time limit.
        case unreachable
        /// The timeout and a short grace period have passed without the acquire call reporting a timeout.
        case waitTimedOut
        /// No permit can be granted before an enclosing run ends.
        case blockedByEnclosingRun
        case signal(Int32)
        case guardian(GuardianReport?)
        case lease(LeaseEvent, of: Lease)
        case tick
        /// Enough time has passed for zklock's own suspension to have taken effect.
        case suspensionDelayElapsed
        /// zklock is killing all processes itself, because the guardian did not.
        case fallbackKill
        /// The `--hold-for` period has elapsed.
        case holdForElapsed
        /// The command has run for as long as `--max-hold` allows, or an operator has stopped the run.
        case mustEndEarly(reason: String)
        /// The command must not run in its `--once-per` period.
        case periodSkipped(Firing.Outcome)
        /// The lock was not acquired, and the job's state shows what that means for the period.
        case conflictChecked(Firing.Outcome, description: String)
        /// The start of an attempt for the current period was recorded, or could not be.
        case attemptBegan(Result<JobAttempt, any Error>, Lease)
        /// The outcome of the attempt was recorded, unless there is an error.
        case attemptFinished(LockError?)
        /// The run's znodes have been deleted, or the time for that has passed.
        case releaseEnded
    }

    let plan: RunPlan
    let events: AsyncStream<Event>
    let continuation: AsyncStream<Event>.Continuation
    let guardian: GuardianLink
    let reporter: StatusReporter
    var waitStart = ContinuousClock.now
    /// The client before it has connected, which can explain a timeout.
    var connectingClient: ZooKeeperClient?
    var client: ZooKeeperClient?
    var isConnected = false
    var lease: Lease?
    var grantTime = ContinuousClock.now
    var waiter: Task<Void, Never>?
    var queueObserver: Task<Void, Never>?
    var queue: QueueSnapshot?
    /// The latest position in each lock's queue.
    var positions: [NodePath: QueuePosition] = [:]
    var ownNode: NodePath?
    /// The number of contenders ahead, as last reported.
    var ahead: Int?
    /// Whether an enclosing run is blocking the wait. The timeout message mentions this.
    var isBlockedByEnclosingRun = false
    /// Whether the one-time "waiting for" message has been printed.
    var isAnnounced = false
    /// The termination signal that zklock received, whether or not there was a command to forward it to. Once it is
    /// set, no further term starts.
    var interruption: Int32?
    /// Whether the user interrupted the command while it owned the terminal. If so, no further term starts.
    var isInterruptedAtTerminal = false
    var loss: LossReason?
    /// Whether the command is being stopped, because the lock was either lost or revoked.
    var isStopping = false
    var fallbackKillTimers: [TimerThread.ID] = []
    var usedFallbackKill = false
    /// Whether the command is suspended, and zklock with it.
    var isSuspended = false
    /// The command's outcome, saved while the lock is still held for `--hold-for`.
    var pendingOutcome: RunOutcome?
    /// Whether a timeout has expired, in which case clean-up has to be quick.
    var hasTimedOut = false
    /// Why the command has to stop although the lock is still held.
    var earlyEnd: String?
    /// Whether the lock is held, but the command cannot start until its attempt has been recorded.
    var isBeginningAttempt = false
    /// Whether the wait for the lock has ended, and only the job's state remains to be read.
    var isCheckingConflict = false
    /// The attempt for the current `--once-per` period, once its start has been recorded.
    var attempt: JobAttempt?
    /// Why zklock stopped the command or did not start it, for the job's record.
    var stopReason: String?
    var commandStatus: WaitStatus?
    /// The signal that leaves the period incomplete, even if the command has exited with 0.
    var workStoppedBy: Int32?

    /// Whether the command has exited, and the lock is held only for `--hold-for`.
    var isHoldingAfterExit: Bool { pendingOutcome != nil }
    /// Whether a termination signal has reached zklock, or the terminal has sent one to the command instead.
    var wasAskedToExit: Bool { interruption != nil || isInterruptedAtTerminal }
    /// Whether the run has got far enough to ask the guardian to start the command.
    var hasRequestedStart: Bool { lease != nil && !isBeginningAttempt }

    /// Forks the guardian. Call this before any other thread is created.
    ///
    /// - Throws: ``ZklockError`` if the process or file descriptor limit has been reached.
    init(_ plan: RunPlan, _ command: [[CChar]]) throws(ZklockError) {
        self.plan = plan
        reporter = plan.reporter
        (events, continuation) = AsyncStream.makeStream()
        guardian = try GuardianLink(
            command: command, mask: RawArguments.originalMask, isQuiet: plan.reporter.level == .silent,
            crashRelease: CrashRelease(plan)
        ) { [continuation] report in
            continuation.yield(.guardian(report))
        }
    }

    mutating func execute() async -> RunOutcome {
        catchSignals()
        scheduleTimeouts()
        wait()
        var ending = RunOutcome(.failed)
        for await event in events {
            if let end = await handle(event) {
                ending = end
                break
            }
        }
        reportUnfinishedPeriod()
        if let attempt { ending = await finish(attempt, ending) }
        return await cleanUp(ending)
    }

    /// - Returns: The outcome if the run has finished, or `nil` to continue.
    private mutating func handle(_ event: Event) async -> RunOutcome? {
        switch event {
        case .connecting(let client): connectingClient = client
        case .connected(let client): handleConnected(client)
        case .state(let state):
            isConnected = state == .connected
            showWaiting()
        case .position(let position): handlePosition(position)
        case .queue(let queue):
            // With several locks, the snapshot may be of one that the run no longer waits for.
            guard queue.path == awaitedPath else { break }
            self.queue = queue
            showWaiting()
            announce()
        case .tick:
            showWaiting()
            announce()
            scheduleTick()
        // The run has already stopped waiting, so a late result of the wait must not change its outcome.
        case .acquired(let lease) where isCheckingConflict: Task { await lease.release() }
        case .failed where isCheckingConflict, .waitTimedOut where isCheckingConflict: break
        case .acquired(let lease): return await handleGrant(lease)
        case .failed(let error): return await handleFailure(error)
        case .unreachable: return handleConnectTimeout()
        case .waitTimedOut: return handleWaitTimeout()
        case .blockedByEnclosingRun: return handleSelfDeadlock()
        case .signal(let number): return await handleSignal(number)
        // The guardian was asked to exit when `--hold-for` took over, so its exit is not a failure.
        case .guardian where isHoldingAfterExit: break
        case .guardian(let report): return await handleGuardianReport(report)
        // An election can still receive events of an earlier term's lease.
        case .lease(let event, let lease): if lease === self.lease { return handleLeaseEvent(event) }
        case .suspensionDelayElapsed: if isSuspended { resume() }
        case .fallbackKill:
            // The event is out of date if an election has started to wait for its next term.
            if loss != nil || earlyEnd != nil {
                usedFallbackKill = true
                isStopping = true
            }
        case .holdForElapsed: return pendingOutcome
        case .mustEndEarly(let reason): stopCommand(because: reason)
        case .periodSkipped(let outcome): return skipPeriod(outcome)
        case .conflictChecked(let outcome, let description): return endAfterConflict(outcome, description: description)
        case .attemptBegan(let result, let lease): return await handleAttempt(result, lease)
        case .attemptFinished, .releaseEnded: break
        }
        return nil
    }
}
