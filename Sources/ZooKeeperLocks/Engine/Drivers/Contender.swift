import Locking
import Logging
import ZooKeeper

/// One attempt to get a lock: the wait, and the lease that may come of it.
///
/// A ``ContenderDriver`` takes the contender through one queue or several, and reports the outcome. Contender and
/// driver keep each other alive until nothing of the contender is left in any queue, even if nobody else refers to
/// them.
final class Contender: Sendable {
    /// The outcome of the wait.
    enum Outcome: Sendable {
        case granted(Grant)
        // Indirect, since every contender reserves space for the outcome, and hardly any leaves without a lock.
        indirect case departed(Departed)
    }

    struct Grant: Sendable {
        /// The znode by which the contender holds the lock. If there are several queues, the one in the first queue.
        var own: QueueMachine.Own
        /// The znodes in the other queues.
        var others: [NodePath] = []
        /// Changes when a writer becomes a reader.
        var claim: Claim
        /// The session that the lease depends on.
        let session: Session
        let time = Uptime.now
    }

    /// Why a contender has left without a lock, and which path the reason concerns.
    struct Departed: Sendable {
        var reason: QueueMachine.Departure
        var ahead: QueueView.Ahead?
        var path: NodePath
    }

    struct State: Sendable {
        /// The task that waits for the outcome. A bare continuation, since ten thousand tasks may wait.
        var waiter: UnsafeContinuation<Void, Never>?
        /// Ends the wait when its time is up.
        var timer: TimerThread.ID?
        var outcome: Outcome?
        var tenure = Tenure<LeaseEvent>()
        var downgrade: Promise<Result<Void, RequestFailure>>?
        /// The callers that wait for the release.
        var releases: [UnsafeContinuation<Void, Never>] = []
        /// Whether callers of a release can go on.
        var isReleaseOver = false

        var grant: Grant? { if case .granted(let grant) = outcome { grant } else { nil } }
    }

    /// What a contender reports to the tasks of a process that share it.
    enum Report: Sendable {
        case concluded(Outcome)
        case happened(LeaseEvent)
        case clientShutsDown
    }

    let entrance: QueueEntrance
    let driver: any ContenderDriver
    private let onlyIfAvailable: Bool
    /// Whether the contender keeps waiting during a graceful shutdown.
    private let outlastsDraining: Bool
    /// Set for a contender that the tasks of a process share.
    private let onReport: (@Sendable (Report) -> Void)?
    let state = Locked(State())

    init(
        _ entrance: QueueEntrance, driver: any ContenderDriver, onlyIfAvailable: Bool, outlastsDraining: Bool = false,
        onReport: (@Sendable (Report) -> Void)? = nil
    ) {
        self.entrance = entrance
        self.driver = driver
        self.onlyIfAvailable = onlyIfAvailable
        self.outlastsDraining = outlastsDraining
        self.onReport = onReport
        driver.serve(self)
    }

    /// How long a caller that gives up or releases waits for the clean-up while there is a connection.
    static let patience = Duration.seconds(1)

    var client: ZooKeeperClient { entrance.client }
    var path: NodePath { entrance.path }
    var configuration: QueueConfiguration { entrance.configuration }

    // MARK: Wait

    /// Enters the queue, and resumes `waiter` when there is an outcome.
    ///
    /// - Parameter timeout: The longest time to wait. Zero takes the lock only if it is free; the client's request
    ///   timeout is the limit in that case.
    @inline(never) func wait(_ waiter: UnsafeContinuation<Void, Never>, within timeout: Duration?) {
        let limit = timeout == .zero ? client.configuration.requestTimeout : timeout
        let isOver = state.withLock { state in
            guard state.outcome == nil else { return true }
            state.waiter = waiter
            return false
        }
        if isOver { waiter.resume() } else if let limit { giveUp(after: limit) }
        // This includes a contender that was given up before it entered, so that its machine comes to an end.
        driver.enterQueue()
    }

    private func giveUp(after limit: Duration) {
        let timer = TimerThread.shared.schedule(at: .now + limit.bounded) { [weak self] in
            self?.giveUp(.timedOut)
        }
        let isOver = state.withLock { state in
            state.timer = timer
            return state.outcome != nil
        }
        if isOver { TimerThread.shared.cancel(timer) }
    }

    func giveUp(_ departure: QueueMachine.Departure) {
        driver.giveUp(departure)
        TimerThread.shared.schedule(at: .now + Self.patience) { [weak self] in self?.driver.endPatience() }
    }

    /// Ends the wait or the lease, as the stage of the client's shutdown requires.
    func clientShutsDown(_ stage: ShutdownStage) {
        if stage == .closing || !outlastsDraining { giveUp(.shuttingDown) }
        onReport?(.clientShutsDown)
        if stage == .closing { driver.endLease(.clientClosed) }
    }

    /// Records the outcome. Only the first one counts.
    ///
    /// - Returns: The task that waits for the outcome. The driver resumes it when it has nothing left to do.
    func conclude(_ outcome: Outcome) -> UnsafeContinuation<Void, Never>? {
        let (isFirst, waiter, timer) = state.withLock {
            state -> (Bool, UnsafeContinuation<Void, Never>?, TimerThread.ID?) in
            guard state.outcome == nil else { return (false, nil, nil) }
            state.outcome = outcome
            defer { (state.waiter, state.timer) = (nil, nil) }
            return (true, state.waiter, state.timer)
        }
        guard isFirst else { return nil }
        if let timer { TimerThread.shared.cancel(timer) }
        if let onReport {
            onReport(.concluded(outcome))
        } else if case .granted = outcome, let limit = configuration.maximumHold {
            // The time counts from the grant, not from when the task resumes, since that task may be the one that is
            // stuck.
            limitHold(to: limit)
        }
        return waiter
    }

    // MARK: Outcome

    /// Returns the lease; `nil` if there is none.
    @inline(never) func lease(file: String, line: Int) -> Lease? {
        guard let grant = state.withLock({ $0.grant }) else { return nil }
        return Lease(of: self, token: FencingToken(rawValue: grant.own.czxid), file: file, line: line)
    }

    /// Why the contender has left without a lock; `nil` if it has not left.
    var departed: Departed? {
        if case .departed(let departed) = state.withLock({ $0.outcome }) { departed } else { nil }
    }

    /// Returns the error for a wait that was in vain.
    @inline(never) func error() async -> LockError {
        guard let departed else { return .cancelled(path) }
        let path = departed.path
        switch departed.reason {
        case .cancelled:
            return .cancelled(path)
        case .failed(let failure, let operation):
            return .session(failure.error(operation: operation, path: path))
        case .disagrees(let found):
            return .permitsDisagree(path, expected: entrance.policy.permits ?? 0, found: found)
        case .stripesDisagree(let expected, let found):
            return .stripesDisagree(path, expected: expected, found: found)
        case .neverGranted(let deadEnd):
            return entrance.error(deadEnd)
        case .timedOut where onlyIfAvailable:
            return entrance.noAnswer(on: path)
        case .timedOut, .unavailable, .released:
            let holder = onlyIfAvailable ? nil : await holder(departed.ahead, path)
            return .timedOut(path, ahead: departed.ahead?.count, holder: holder)
        }
    }

    /// Returns the head of the queue if the servers tell it within half a second, since the caller's time is already
    /// up.
    func holder(_ ahead: QueueView.Ahead?, _ path: NodePath) async -> Holder? {
        guard let ahead, ahead.count > 0 else { return nil }
        let head = path.appending(unchecked: ahead.head)
        return Holder(node: head, owner: await client.data(of: head, within: .milliseconds(500)).flatMap(Owner.init))
    }

    // MARK: Reports of the driver

    func happened(_ event: LeaseEvent) {
        tell(event)
        onReport?(.happened(event))
    }

    /// - Parameter result: The reader's node that has taken the place of the writer's.
    func downgraded(_ result: Result<QueueMachine.Own, RequestFailure>) {
        let promise = state.withLock { state in
            if case .success(let own) = result, var grant = state.grant {
                (grant.own, grant.claim) = (own, .read)
                state.outcome = .granted(grant)
            }
            defer { state.downgrade = nil }
            return state.downgrade
        }
        promise?.resolve(result.map { _ in })
    }
}
