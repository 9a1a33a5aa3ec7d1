/// The state of every worker as shown in the live view. It turns events into lines and performs no I/O.
struct QueueBoard: Sendable {
    enum State: Equatable, Sendable {
        /// The worker is not in the queue, because it is between turns or has not started.
        case idle
        case waiting(Place, since: ContinuousClock.Instant)
        case holding(Place, since: ContinuousClock.Instant)
        case crashed(since: ContinuousClock.Instant)
        /// The worker was notified to stop because its follower is partitioned.
        case cancelled(since: ContinuousClock.Instant)
        case failed(String)
        case done
    }

    struct Member: Equatable, Sendable {
        var worker: Int
        var round = 0
        var state = State.idle
    }

    struct Turn: Equatable, Sendable {
        var worker: Int
        /// Whether the holder was killed or notified to stop.
        var isCutShort = false
    }

    struct Recovery: Equatable, Sendable {
        var worker: Int
        var duration: Duration
    }

    /// The state of the ensemble after its leader was killed.
    struct LeaderLoss: Equatable, Sendable {
        var killed: Int
        var next: Int?
        var isRestored = false
        var failure: String?
    }

    /// The state of the partition and of the holder that it isolates.
    struct PartitionState: Equatable, Sendable {
        var member: Int
        var since: ContinuousClock.Instant
        /// When the holder stopped.
        var stopped: ContinuousClock.Instant?
        var cancellation: Cancellation?
        /// When the leader deleted the holder's znode.
        var deletedAt: ContinuousClock.Instant?
        var isHealed = false
    }

    let plan: Plan
    private(set) var stage: Message.Stage?
    /// The workers, ordered by number.
    private(set) var members: [Member]
    /// The turns taken so far, in order.
    private(set) var turns: [Turn] = []
    private(set) var recovery: Recovery?
    private(set) var leaderLoss: LeaderLoss?
    private(set) var partition: PartitionState?
    /// The error from a failed attempt to partition the follower.
    private(set) var partitionFailure: String?
    private(set) var stallTracker: StallTracker
    /// The animation frame of the spinner.
    var spinnerFrame = 0

    init(_ plan: Plan) {
        self.plan = plan
        stallTracker = StallTracker(hold: plan.hold)
        members = (1...plan.workers).map { Member(worker: $0) }
    }

    mutating func apply(_ stage: Message.Stage) {
        self.stage = stage
    }

    mutating func apply(_ entry: History.Entry) {
        let event = entry.event
        guard members.indices.contains(event.worker - 1) else { return }
        stallTracker.add(event)
        let isLast = event.round == plan.rounds
        let state: State
        switch event.kind {
        case .queued(let place, _):
            state = .waiting(place, since: event.instant)
        case .acquired(let place, _):
            state = .holding(place, since: event.instant)
            turns.append(Turn(worker: event.worker))
            if let recovery = entry.recovery { self.recovery = Recovery(worker: event.worker, duration: recovery) }
        case .released, .lost:
            state = isLast ? .done : .idle
        case .cancelled:
            state = .cancelled(since: event.instant)
            partition?.stopped = event.instant
            cutShortTurn(of: event.worker)
        case .crashed(_, _, let killed):
            state = .crashed(since: killed)
            cutShortTurn(of: event.worker)
        case .failed(let reason):
            state = .failed(reason)
        }
        members[event.worker - 1] = Member(worker: event.worker, round: event.round, state: state)
    }

    private mutating func cutShortTurn(of worker: Int) {
        if let turn = turns.lastIndex(where: { $0.worker == worker }) { turns[turn].isCutShort = true }
    }

    mutating func apply(_ event: EnsembleEvent) {
        switch event.kind {
        case .leaderKilled:
            leaderLoss = LeaderLoss(killed: event.member)
            stallTracker.leaderKilled(at: event.instant)
        case .leaderElected: leaderLoss?.next = event.member
        case .memberRestarted: leaderLoss?.isRestored = true
        case .followerCutOff: partition = PartitionState(member: event.member, since: event.instant)
        case .holderNodeDeleted(let cancellation):
            partition?.cancellation = cancellation
            partition?.deletedAt = event.instant
        case .partitionHealed: partition?.isHealed = true
        case .memberFailed(let reason) where plan.partitionRound != nil:
            partitionFailure = "server \(event.member): \(reason)"
        case .memberFailed(let reason):
            var loss = leaderLoss ?? LeaderLoss(killed: event.member)
            loss.failure = reason
            leaderLoss = loss
        }
    }

    /// Whether all turns have been completed.
    var isComplete: Bool { turns.count == plan.acquisitions && !members.contains(where: \.isHolding) }

    /// The workers in display order: the holder, the waiters by token, and then the workers that are not in the queue.
    var order: [Member] {
        members.sorted { lhs, rhs in
            (lhs.state.rank, lhs.state.token, lhs.worker) < (rhs.state.rank, rhs.state.token, rhs.worker)
        }
    }
}

extension QueueBoard.State {
    fileprivate var rank: Int {
        switch self {
        case .holding: 0
        case .waiting: 1
        case .idle: 2
        case .crashed, .cancelled: 3
        case .failed: 4
        case .done: 5
        }
    }

    fileprivate var token: Int64 {
        switch self {
        case .holding(let place, _), .waiting(let place, _): place.token
        case .idle, .crashed, .cancelled, .failed, .done: 0
        }
    }
}
