import Glibc
import ToolArguments
import ZooKeeper
import ZooKeeperLocks

/// One execution of `zklock run` or `zklock elect`. It waits for the lock, has the guardian run the command, and
/// reports the outcome. All inputs arrive as events, which are handled one at a time.
struct LockedRun {
    enum Event: Sendable {
        case connected(ZooKeeperClient)
        case state(SessionState)
        case position(QueuePosition)
        case queue(QueueSnapshot)
        case acquired(Lease)
        case failed(any Error)
        /// No server responded within the connection time limit.
        case unreachable
        /// The timeout and a short grace period have passed without the acquire call reporting a timeout.
        case overdue
        /// No permit can be granted before an enclosing run ends.
        case waitsForItself
        case signal(Int32)
        case guardian(GuardianReport?)
        case lease(LeaseEvent, of: Lease)
        case tick
        /// Enough time has passed for zklock's own suspension to have taken effect.
        case awake
        /// zklock is killing all processes itself, because the guardian did not.
        case lastResort
        /// The `--hold-for` period has elapsed.
        case heldLongEnough
    }

    let plan: RunPlan
    let events: AsyncStream<Event>
    let feed: AsyncStream<Event>.Continuation
    let guardian: GuardianLink
    let voice: RunVoice
    /// When the wait began.
    var begin = ContinuousClock.now
    var client: ZooKeeperClient?
    var isConnected = false
    var lease: Lease?
    /// When the lease was obtained.
    var grant = ContinuousClock.now
    var waiter: Task<Void, Never>?
    var onlooker: Task<Void, Never>?
    var queue: QueueSnapshot?
    var own: NodePath?
    /// The number of contenders ahead, as last reported.
    var ahead: Int?
    /// Whether an enclosing run is blocking the wait. The timeout message mentions this.
    var isWaitingForItself = false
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
    var lastResorts: [TimerThread.ID] = []
    var isLastResort = false
    /// Whether the command is suspended, and zklock with it.
    var isSuspended = false
    /// The command's outcome, saved while the lock is still held for `--hold-for`.
    var kept: RunEnding?
    /// Whether a timeout has expired, in which case clean-up has to be quick.
    var isLate = false

    /// Forks the guardian. Call this before any other thread is created.
    ///
    /// - Throws: ``ZklockError`` if the process or file descriptor limit has been reached.
    init(_ plan: RunPlan, _ command: [[CChar]]) throws(ZklockError) {
        self.plan = plan
        voice = plan.voice
        (events, feed) = AsyncStream.makeStream()
        guardian = try GuardianLink(
            command: command, mask: RawArguments.originalMask, isQuiet: plan.voice.level == .silent
        ) { [feed] report in
            feed.yield(.guardian(report))
        }
    }

    mutating func execute() async -> RunEnding {
        catchSignals()
        setLimits()
        wait()
        var ending = RunEnding(.failed)
        for await event in events {
            if let end = await handle(event) {
                ending = end
                break
            }
        }
        await cleanUp()
        return ending
    }

    /// - Returns: The outcome if the run has finished, or `nil` to continue.
    private mutating func handle(_ event: Event) async -> RunEnding? {
        switch event {
        case .connected(let client): connected(client)
        case .state(let state):
            isConnected = state == .connected
            showWaiting()
        case .position(let position):
            (own, ahead) = (position.node, position.ahead)
            guard lease == nil, position.ahead > 0 else { break }
            voice.detail("\(position.ahead) ahead of \(position.node)")
            look()
        case .queue(let queue):
            self.queue = queue
            showWaiting()
            announce()
        case .tick:
            showWaiting()
            announce()
            tickLater()
        case .acquired(let lease): return await begin(lease)
        case .failed(let error): return await failure(error)
        case .unreachable: return unreachable()
        case .overdue: return overdue()
        case .waitsForItself: return waitsForItself()
        case .signal(let number): return await signal(number)
        case .guardian(let report): return kept == nil ? await told(report) : nil
        case .lease(let event, let lease): if lease === self.lease { return happened(event) }
        case .awake: if isSuspended { resume() }
        case .lastResort: if loss != nil { (isLastResort, isStopping) = (true, true) }
        case .heldLongEnough: return kept
        }
        return nil
    }
}
