import Locking
import Logging
import ZooKeeper

/// One attempt to acquire a lock. It covers the wait and, if the lock is granted, the lease.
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
            (self.reason, self.ahead, self.path, self.admissionDelay) = (reason, ahead, path, admissionDelay)
        }
    }

    /// A successor in the same session can be granted the lock before the holder's znode is deleted. A guarded
    /// transaction checks only that the znode exists, so a contender allows one or the other, whichever comes first.
    enum ReleaseMode: Sendable {
        case undecided, guarded, handedOff
    }

    struct State: Sendable {
        /// The task waiting for the outcome. A bare continuation saves memory, as ten thousand tasks may be waiting.
        var waiter: UnsafeContinuation<Void, Never>?
        /// Ends the wait when the timeout expires.
        var timer: TimerThread.ID?
        var timeout: AdmissionDemand.Timeout?
        // At most one of these is set. Reading any part of an `Outcome` would copy all of it.
        var grant: Grant?
        var exitInfo: ExitInfo?
        var holdState = HoldState<LeaseEvent>()
        var downgrade: Promise<Result<Void, RequestFailure>>?
        /// The callers that are waiting for the release.
        var releaseWaiters = InlineBag<UnsafeContinuation<Void, Never>>()
        /// Whether callers of `release()` can stop waiting.
        var isReleaseComplete = false
        var releaseMode = ReleaseMode.undecided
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
    private let onlyIfAvailable: Bool
    /// Whether the contender keeps waiting during a graceful shutdown.
    private let outlastsDraining: Bool
    /// Set for a contender that the tasks of a process share.
    private let onReport: (@Sendable (Report) -> Void)?
    let state = Locked(State())

    init(
        _ lockQueue: LockQueue, driver: any ContenderDriver, onlyIfAvailable: Bool, outlastsDraining: Bool = false,
        onReport: (@Sendable (Report) -> Void)? = nil
    ) {
        self.lockQueue = lockQueue
        self.driver = driver
        self.onlyIfAvailable = onlyIfAvailable
        self.outlastsDraining = outlastsDraining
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

    /// Enters the queue, and resumes `waiter` when there is an outcome.
    ///
    /// - Parameter timeout: The maximum time to wait. With zero, the lock is acquired only if it is free, and
    ///   ``Behavior/responseLimit`` limits the wait for the servers.
    @inline(never) func wait(_ waiter: UnsafeContinuation<Void, Never>, within timeout: Duration?) {
        let limit = timeout == .zero ? client.behavior.responseLimit : timeout
        let hasOutcome = state.withLock { state in
            guard !state.hasOutcome else { return true }
            state.waiter = waiter
            return false
        }
        if hasOutcome {
            waiter.resume()
        } else if let limit {
            limit == .zero ? abandonWait(.timedOut) : scheduleTimeout(after: limit)
        }
        // Enter even if the wait has already been abandoned, so that the machine reaches its final state.
        driver.enterQueue()
    }

    private func scheduleTimeout(after limit: Duration) {
        let end = ContinuousClock.now + limit.bounded
        // The end of the wait cancels the timer. A weak reference would slow down all reference counting of `self`.
        let timer = TimerThread.shared.schedule(at: end) { [self] in abandonWait(.timedOut) }
        let hasOutcome = state.withLock { state in
            (state.timer, state.timeout) = (timer, (limit.bounded, Uptime(end)))
            return state.hasOutcome
        }
        if hasOutcome { TimerThread.shared.cancel(timer) }
    }

    func abandonWait(_ reason: QueueMachine.ExitReason) {
        driver.abandonWait(reason)
        guard !driver.isEnded else { return }
        TimerThread.shared.schedule(at: .now + Self.cleanupTimeout) { [weak self] in self?.driver.cleanupTimedOut() }
    }

    /// Ends the wait or the lease, depending on the stage of the client's shutdown.
    func handleClientShutdown(_ stage: ShutdownStage) {
        if stage == .closing || !outlastsDraining { abandonWait(.shuttingDown) }
        onReport?(.clientShuttingDown)
        if stage == .closing { driver.endLease(.clientClosed) }
    }

    /// Records the outcome of the wait. Later outcomes are ignored.
    ///
    /// - Returns: The task that is waiting for the outcome. The driver resumes it once the machine is idle.
    func finishWait(_ outcome: Outcome) -> UnsafeContinuation<Void, Never>? {
        let (isFirst, waiter, timer) = state.withLock {
            state -> (Bool, UnsafeContinuation<Void, Never>?, TimerThread.ID?) in
            guard !state.hasOutcome else { return (false, nil, nil) }
            switch outcome {
            case .granted(let grant): state.grant = grant
            case .exited(let exitInfo): state.exitInfo = exitInfo
            }
            defer { (state.waiter, state.timer) = (nil, nil) }
            return (true, state.waiter, state.timer)
        }
        guard isFirst else { return nil }
        if let timer { TimerThread.shared.cancel(timer) }
        if let onReport {
            onReport(.waitFinished(outcome))
        } else if case .granted = outcome, let limit = configuration.maximumHold {
            // Measure the hold from the grant rather than from when the task resumes, because that task may itself be
            // stuck.
            limitHold(to: limit)
        }
        return waiter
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
    @inline(never) func error(after delay: AdmissionDelay? = nil) async -> LockError {
        var ahead: QueueView.Ahead?
        let error = error(behind: &ahead, after: delay)
        guard let ahead, case .timedOut(let path, _, _) = error else { return error }
        return .timedOut(path, ahead: ahead.count, holder: await fetchHolder(ahead, in: path))
    }

    /// This is not async, because its large frame would cost each call that times out an allocation.
    ///
    /// - Parameter ahead: Set if the error should name the holder.
    @inline(never) private func error(behind ahead: inout QueueView.Ahead?, after delay: AdmissionDelay?) -> LockError {
        guard let exitInfo else { return .cancelled(path) }
        let path = exitInfo.path
        switch exitInfo.reason {
        case .cancelled:
            return .cancelled(path)
        case .failed(var failure, let operation):
            // The end of a session reaches the machine as a bare code.
            if failure.detail.isEmpty { failure.detail = client.rejectionDetail(for: failure.code) ?? "" }
            return .session(failure.error(operation: operation, path: path))
        case .permitCountMismatch(let found):
            return .permitsDisagree(path, expected: lockQueue.policy.permits ?? 0, found: found)
        case .stripeLayoutMismatch(let expected, let found):
            return .stripesDisagree(path, expected: expected, found: found)
        case .unsatisfiable(let reason):
            return lockQueue.error(reason)
        case .timedOut where onlyIfAvailable:
            return Timeout(path: path, delay: exitInfo.admissionDelay).noResponseError(of: client)
        case .timedOut:
            ahead = exitInfo.ahead
            return Timeout(
                path: path, ahead: ahead?.count, wasBlocked: driver.wasBlocked(at: ahead),
                delay: delay ?? exitInfo.admissionDelay
            ).error(of: client)
        case .unavailable, .released:
            return .timedOut(path, ahead: exitInfo.ahead?.count ?? 1, holder: nil)
        }
    }

    /// Returns the contender at the head of the queue. Allows only half a second to read its owner record, because the
    /// caller's timeout has already expired.
    func fetchHolder(_ ahead: QueueView.Ahead?, in path: NodePath) async -> Holder? {
        guard let ahead, ahead.count > 0 else { return nil }
        let head = path.appending(unchecked: ahead.head)
        return Holder(node: head, owner: await client.data(of: head, within: .milliseconds(500)).flatMap(Owner.init))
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
                (grant.own, grant.claim) = (own, .read)
                state.grant = grant
            }
            defer { state.downgrade = nil }
            return state.downgrade
        }
        promise?.resolve(result.map { _ in })
    }
}
