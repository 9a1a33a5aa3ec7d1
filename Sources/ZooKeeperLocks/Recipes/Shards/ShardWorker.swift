import Logging
import ZooKeeper
import _ZooKeeperMutex

/// One instance's candidate in the election of one shard. It asks the contenders ahead of it to resign.
///
/// It ends when it is asked to resign itself, or when the shard is no longer assigned to its instance. In the second
/// case, work that has begun continues until the new owner asks for the shard.
final class ShardWorker: Candidate {
    enum End: Sendable {
        case stopped
        /// A client other than a member, such as `zklock`, has asked for the shard to move.
        case revoked
        case failed(any Error)
    }

    enum Activity {
        /// - Parameter isQueued: Whether it has entered the election's queue, which needs room in its session.
        case waiting(since: ContinuousClock.Instant, isQueued: Bool)
        case running
        /// The lease has ended, but the work has not.
        case stopping
    }

    private struct State {
        /// The membership under which the shard is assigned to this instance.
        var membership: Lease?
        var waitStart: ContinuousClock.Instant = .now
        var isQueued: Bool = false
        var isDraining: Bool = false
        /// The request that has ended the last term.
        var revocation: RevocationRequest?
        /// The lease of the work, while that runs.
        var lease: Lease?
        var task: Task<Void, Never>?
        var request: (token: FencingToken, task: Task<Void, Never>)?
        var end: End?
    }

    /// The reason in a member's revocation requests, which distinguishes them from an operator's.
    static let rebalancingReason: String = "rebalancing shards"
    private static let retryPause: Duration = .milliseconds(500)

    private let election: LeaderElection
    private let overdueTime: Duration
    private let onChange: @Sendable () -> Void
    private let state: Locked<State>

    /// - Parameter onChange: Called when the assignment may need an update because of this shard.
    init(
        _ election: LeaderElection, under membership: Lease, overdueTime: Duration,
        onChange: @escaping @Sendable () -> Void
    ) {
        self.election = election
        self.overdueTime = overdueTime
        self.onChange = onChange
        state = Locked(State(membership: membership))
    }

    var end: End? { state.withLock(\.end) }

    var activity: Activity {
        let state = state.withLock { $0 }
        guard let lease = state.lease else { return .waiting(since: state.waitStart, isQueued: state.isQueued) }
        return lease.isHeld ? .running : .stopping
    }

    var isDraining: Bool { state.withLock(\.isDraining) }

    private var isAssigned: Bool { state.withLock(\.membership)?.isHeld == true }

    // MARK: Called by the member

    func start(file: String, line: Int, _ work: @escaping @Sendable (Lease) async throws -> Void) {
        let task = Task {
            let end = await contend(work, file: file, line: line)
            let request = state.withLock { state in
                state.end = end
                return state.request.take()
            }
            request?.task.cancel()
            onChange()
        }
        state.withLock { $0.task = task }
    }

    /// - Parameter membership: `nil` if the shard is no longer assigned to this instance.
    func assign(under membership: Lease?) {
        let waitingTask = state.withLock { state in
            state.membership = membership
            return membership == nil && state.lease == nil ? state.task : nil
        }
        waitingTask?.cancel()
    }

    /// Lets work that has begun end by itself, as it does at a shutdown.
    func drain() {
        state.withLock { $0.isDraining = true }
        assign(under: nil)
    }

    func cancel() { state.withLock(\.task)?.cancel() }

    func waitForEnd() async { await state.withLock(\.task)?.value }

    // MARK: The election

    private func contend(_ work: @Sendable (Lease) async throws -> Void, file: String, line: Int) async -> End {
        while true {
            do {
                try await election.run(
                    { try await runTerm(of: $0, work) }, as: self, isolation: nil, file: file, line: line)
                let isRevoked = state.withLock(\.revocation).map { $0.reason != Self.rebalancingReason } ?? false
                return isRevoked ? .revoked : .stopped
            } catch LockError.session(let error) where error.code == .quotaExceeded {
                // A handover needs further znodes for a moment.
                report("a shard cannot start, because its quota is full", error)
                await election.client.sleep(for: Self.retryPause)
            } catch {
                return .failed(error)
            }
        }
    }

    func rejoins(after request: RevocationRequest?) -> Bool {
        state.withLock { $0.revocation = request }
        return request == nil && isAssigned
    }

    private func runTerm(of lease: Lease, _ work: @Sendable (Lease) async throws -> Void) async throws {
        guard isAssigned else { return }
        let waitStart = state.withLock { state in
            state.lease = lease
            return state.waitStart
        }
        defer {
            state.withLock { state in
                state.lease = nil
                state.waitStart = .now
                state.isQueued = false
            }
        }
        if .now - waitStart >= overdueTime { onChange() }
        _ = lease.holder.onLoss { [onChange] _ in onChange() }
        try await work(lease)
    }

    /// Asks once for each place in the queue. Any contender that arrives later is behind that place.
    func positionChanged(_ position: QueuePosition) {
        state.withLock { $0.isQueued = true }
        guard position.ahead > 0 else { return }
        let token = position.fencingToken
        let previous = state.withLock { state -> Task<Void, Never>? in
            guard state.end == nil, state.request?.token != token else { return nil }
            let task = Task.detached { await self.requestShard(from: token) }
            return exchange(&state.request, with: (token, task))?.task
        }
        previous?.cancel()
    }

    private func requestShard(from token: FencingToken) async {
        let client = election.client
        while isAssigned, !Task.isCancelled {
            do {
                for entry in try await client.queue(of: election.path).entries {
                    guard isAssigned, entry.fencingToken < token, entry.owner?.revocation == nil else { continue }
                    try await client.revoke(entry, reason: Self.rebalancingReason)
                }
                return
            } catch  where [.misconfigured, .invalidUse].contains(LockError.Category(error)) {
                return report("cannot ask for a shard, so it moves only when its owner stops", error)
            } catch {
                try? await Task.sleep(for: Self.retryPause)
            }
        }
    }

    private func report(_ message: StaticString, _ error: any Error) {
        election.client.reportLimited(
            .warning, message, metadata: ["zookeeper.lock.path": "\(election.path)", "zookeeper.error": "\(error)"])
    }
}
