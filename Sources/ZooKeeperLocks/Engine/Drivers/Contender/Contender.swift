import Logging
import ZooKeeper
import _ZooKeeperMutex

/// One attempt to acquire a lock. It covers the wait in the queue and, if the lock is granted, the lease.
///
/// A ``ContenderDriver`` moves the contender through one or more queues and reports the outcome. The contender and its
/// driver retain each other until the contender has left every queue, even if there are no other references to them.
final class Contender: Sendable {
    /// The outcome of the wait.
    enum Outcome: Sendable {
        case granted(Grant)
        case exited(ExitInfo)
    }

    struct Grant: Sendable {
        /// The znode with which the contender holds the lock. With several queues, this is the znode in the first one.
        var own: QueueMachine.OwnNode
        /// The znodes in the other queues.
        var others: [NodePath] = []
        /// Changes when a writer is downgraded to a reader.
        var claim: Claim
        /// The session that the lease depends on.
        let session: Session
        let time = Uptime.now
    }

    /// The reason why a contender exited without the lock, and the path that the reason applies to.
    ///
    /// This is a class because every contender reserves space for it, and very few exit without the lock.
    final class ExitInfo: Sendable {
        let reason: QueueMachine.ExitReason
        let ahead: QueueView.Ahead?
        let path: NodePath
        /// What delayed a contender that timed out in the client.
        let admissionDelay: AdmissionDelay?

        init(reason: QueueMachine.ExitReason, ahead: QueueView.Ahead?, path: NodePath, admissionDelay: AdmissionDelay?)
        {
            self.reason = reason
            self.ahead = ahead
            self.path = path
            self.admissionDelay = admissionDelay
        }
    }

    /// Whether the holder's finished work is being recorded, which postpones a forced release.
    enum Recording: Sendable {
        case idle, active, delayingRelease
    }

    struct State: Sendable {
        // At most one of these is set. Reading any part of an `Outcome` would copy all of it.
        var grant: Grant?
        var exitInfo: ExitInfo?
        var holdState = HoldState<LeaseEvent>()
        var downgrade: Promise<Result<Void, RequestFailure>>?
        /// The outermost scope of a reentrant writer, whose joined writers a downgrade must wait for.
        weak var writerScope: ReentrantScope?
        /// The callers that are waiting for the release.
        var releaseWaiters = InlineBag<UnsafeContinuation<Void, Never>>()
        /// Whether callers of `release()` can stop waiting.
        var isReleaseComplete = false
        var recording = Recording.idle
        /// Set if the lock was released after its lease had expired. The session's lease may be extended again.
        var expiredAt: Uptime?

        var hasOutcome: Bool { grant != nil || exitInfo != nil }
    }

    /// A notification from a shared contender to the tasks of the process that share it.
    enum Report: Sendable {
        case waitFinished(Outcome)
        case leaseEvent(LeaseEvent)
        case clientShuttingDown
    }

    let lockQueue: LockQueue
    let driver: any ContenderDriver
    let ticket: LockTicket
    /// Set for a contender that the tasks of a process share.
    private let onReport: (@Sendable (Report) -> Void)?
    let state = Locked(State())

    init(_ ticket: LockTicket, driver: any ContenderDriver, onReport: (@Sendable (Report) -> Void)? = nil) {
        self.ticket = ticket
        lockQueue = ticket.lockQueue
        self.driver = driver
        self.onReport = onReport
        driver.attach(self)
    }

    /// How long a caller that stops waiting or releases the lock waits for the cleanup while the client is connected.
    static let cleanupTimeout = Duration.seconds(1)
    /// The same limit for ``DeferredWork``, which may add one interval.
    static let cleanupIntervals = UInt64(cleanupTimeout / DeferredWork.interval) - 1

    var client: ZooKeeperClient { lockQueue.client }
    var path: NodePath { lockQueue.path }
    var configuration: QueueConfiguration { lockQueue.configuration }

    // MARK: Wait

    func abandonWait(_ reason: QueueMachine.ExitReason) {
        driver.abandonWait(reason)
        guard !driver.isEnded else { return }
        TimerThread.shared.schedule(at: .now + ticket.cleanupTimeout) { [weak self] in self?.driver.cleanupTimedOut() }
    }

    /// Ends the wait or the lease, depending on the stage of the client's shutdown.
    func handleClientShutdown(_ stage: ShutdownStage) {
        if ticket.ends(at: stage) { abandonWait(.shuttingDown) }
        onReport?(.clientShuttingDown)
        if stage == .closing, !configuration.isHousekeeping { driver.endLease(.clientClosed) }
    }

    /// Records the outcome of the wait. Later outcomes are ignored.
    ///
    /// - Returns: Whether a task is waiting for this outcome. The driver resumes it once the machine is idle.
    func finishWait(_ outcome: Outcome) -> Bool {
        let isFirst = state.withLock { state in
            guard !state.hasOutcome else { return false }
            switch outcome {
            case .granted(let grant): state.grant = grant
            case .exited(let exitInfo): state.exitInfo = exitInfo
            }
            return true
        }
        guard isFirst else { return false }
        if let reportToSharingTasks = onReport {
            // The tasks that share a contender wait for their turns, each of which has its own time limits.
            reportToSharingTasks(.waitFinished(outcome))
            return false
        }
        if case .granted(let grant) = outcome {
            if ticket.plan.collector != nil {
                // Release the lock again unless the task starts its work in time, because a hung task would keep it.
                awaitCollection(in: grant.session, callSince: ticket.reservation?.arrival)
            }
            // Measure the hold from the grant rather than from when the task resumes, because that task may itself be
            // stuck.
            if let limit = configuration.maximumHold { limitHold(to: limit) }
        }
        return true
    }

    // MARK: Outcome

    /// Returns the lease, or `nil` if the lock was not granted.
    @inline(never) func lease(file: String, line: Int) -> Lease? {
        guard let czxid = state.withLock({ $0.grant?.own.czxid }) else { return nil }
        return Lease(of: self, token: FencingToken(rawValue: czxid), file: file, line: line)
    }

    /// The reason why the contender exited without the lock, or `nil` if it has not done so.
    var exitInfo: ExitInfo? { state.withLock { $0.exitInfo } }

    /// Returns the error for a wait that did not acquire the lock.
    ///
    /// - Parameter delay: What delayed the caller before this contender was created.
    @inline(never) func error(after delay: AdmissionDelay? = nil, limit: AdmissionDemand.Timeout? = nil) async
        -> LockError
    {
        guard let exitInfo else { return .cancelled(path) }
        let error = ticket.error(
            for: exitInfo.reason, at: exitInfo.path, ahead: exitInfo.ahead?.count,
            wasBlocked: driver.wasBlocked(at: exitInfo.ahead), delay: delay ?? exitInfo.admissionDelay, limit: limit
        )
        guard exitInfo.reason == .timedOut, let ahead = exitInfo.ahead, case .timedOut(let path, _, _) = error else {
            return error
        }
        // Add the holder to a timeout behind other contenders. Its record takes a request, so the ticket omits it.
        let head = path.appending(unchecked: ahead.head)
        let holder =
            ahead.count > 0 ? Holder(node: head, owner: await Timeout.readOwner(of: head, through: client)) : nil
        return .timedOut(path, ahead: ahead.count, holder: holder)
    }

    // MARK: Driver callbacks

    func handleLeaseEvent(_ event: LeaseEvent) {
        notify(event)
        onReport?(.leaseEvent(event))
    }

    /// - Parameter result: The reader's znode that replaced the writer's, or the reason why the downgrade failed.
    func completeDowngrade(_ result: Result<QueueMachine.OwnNode, RequestFailure>) {
        let promise = state.withLock { state in
            if case .success(let own) = result, var grant = state.grant {
                grant.own = own
                grant.claim = .read
                state.grant = grant
            }
            defer { state.downgrade = nil }
            return state.downgrade
        }
        promise?.resolve(result.map { _ in })
    }
}
