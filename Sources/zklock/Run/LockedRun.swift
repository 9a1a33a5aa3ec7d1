import Glibc
import ToolArguments
import ZooKeeper
import ZooKeeperLocks

/// One run of `zklock run` or `zklock elect`: waits for the lock, has the guardian run the command, and reports how it
/// ended. Everything that happens arrives as an event, and events are handled one at a time.
struct LockedRun {
    enum Event: Sendable {
        case connected(ZooKeeperClient)
        case state(SessionState)
        case position(QueuePosition)
        case queue(QueueSnapshot)
        case acquired(Lease)
        case failed(any Error)
        /// No server has answered within the time for that.
        case unreachable
        /// The time to wait is over, and so is a little more, in which the wait should have reported that itself.
        case overdue
        /// No permit can be granted before an enclosing run ends.
        case waitsForItself
        case signal(Int32)
        case guardian(GuardianReport?)
        case lease(LeaseEvent, of: Lease)
        case tick
        /// A suspension should have begun by now.
        case awake
        /// All processes are being killed without the guardian.
        case lastResort
        /// The lock was kept for as long as `--hold-for` asked.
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
    /// The number of contenders ahead, when the servers last told it.
    var ahead: Int?
    /// Whether the wait depends on an enclosing run, which explains a timeout.
    var isWaitingForItself = false
    /// Whether a log has been told whom this run waits for.
    var isAnnounced = false
    /// The signal that asked zklock to end, whether or not it could be passed on to a command. No other term follows.
    var interruption: Int32?
    /// Whether the user has interrupted the command while it had the terminal. No other term follows.
    var isInterruptedAtTerminal = false
    var loss: LossReason?
    /// Whether the command is being ended, or was asked to end by somebody who wants the lock.
    var isStopping = false
    var lastResorts: [TimerThread.ID] = []
    var isLastResort = false
    /// Whether the command is suspended, and zklock with it.
    var isSuspended = false
    /// How the command has ended, while the lock is kept for longer.
    var kept: RunEnding?
    /// Whether the time is over, so that the clean-up has to be short.
    var isLate = false

    /// Creates the guardian. This has to happen before anything creates threads.
    ///
    /// - Throws: ``ZklockError`` if no processes or descriptors are left.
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

    /// - Returns: How zklock has to end, if everything is over.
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
