import ZooKeeper
import ZooKeeperFaultKit
import ZooKeeperTestKit
import _ZooKeeperToolArguments

/// Partitions the holder's follower from the rest of the ensemble, observes on the leader when the holder's znode is
/// deleted, and then heals the partition.
///
/// The follower does not know that it is partitioned, so it keeps responding to the holder's reads and pings. Only the
/// holder's own lease can notify it to stop.
struct Partition: Sendable {
    let partitionable: PartitionableEnsemble
    /// The server to partition.
    let follower: TestServer
    let plan: Plan
    let client: WorkerClient
    let report: @Sendable (EnsembleEvent) -> Void
    /// The events that begin and end the affected turn. They resolve to `nil` if that turn never happens.
    private let acquired = Promise<Event?>()
    private let ended = Promise<Event?>()

    /// The allowed session timeouts. With less than the minimum, a busy machine can cost a holder its lease. The maximum
    /// expires well before a follower and its leader drop their connection.
    static let sessionTimeouts = Duration.seconds(2) ... .seconds(5)

    /// How long the partitioned holder keeps working, and how long to wait for the leader to delete its znode, before
    /// the run counts as failed.
    static let timeout = Duration.seconds(30)

    static var configuration: TestEnsemble.Configuration {
        var configuration = TestEnsemble.Configuration()
        configuration.tickTime = .milliseconds(500)
        // For ten seconds, the partitioned follower keeps serving reads as if nothing had happened.
        configuration.syncLimit = 20
        return configuration
    }

    /// - Parameter client: The workers' connection settings. The connect string is ignored.
    /// - Throws: `TestKitError` if the ensemble has no leader, or `CancellationError`.
    init(
        _ partitionable: PartitionableEnsemble,
        _ plan: Plan,
        _ client: WorkerClient,
        report: @escaping @Sendable (EnsembleEvent) -> Void
    ) async throws {
        // An ensemble of three with a quorum has at least one follower.
        follower = try await partitionable.ensemble.followers()[0]
        self.partitionable = partitionable
        self.plan = plan
        self.client = client
        self.report = report
    }

    /// The connection settings of each worker. One worker connects only to the follower, so that it cannot fail over.
    /// The rest connect to the other servers.
    var clients: [WorkerClient] {
        let others = partitionable.ensemble.members.filter { $0 !== follower }.map(\.connectString)
        return (1...plan.workers).map { worker in
            client.connecting(
                to: worker == Plan.partitionedWorker ? follower.connectString : others.joined(separator: ","))
        }
    }

    /// Records a worker's event.
    func record(_ event: Event) {
        guard event.worker == Plan.partitionedWorker, event.round == plan.partitionRound else { return }
        switch event.kind {
        case .acquired: acquired.resolve(event)
        case .released, .lost, .cancelled: ended.resolve(event)
        case .queued, .crashed, .failed: break
        }
    }

    /// Records that no more worker events will arrive.
    func workersAreDone() {
        acquired.resolve(nil)
        ended.resolve(nil)
    }

    /// Waits for the planned turn and partitions its holder. Returns after the partition has healed, or if the worker
    /// finishes first. Failures are reported as events.
    func run() async {
        guard let event = await acquired.valueUnlessCancelled() ?? nil, let place = event.place else { return }
        do {
            let leader = try await partitionable.ensemble.leader()
            guard leader !== follower else {
                return emit(.memberFailed("it has become the leader, so it was not partitioned"), of: follower)
            }
            try await ZooKeeperClient.with(observer(of: leader)) { observer in
                let (_, _, watch) = try await observer.getAndWatch(NodePath(place.node))
                // Start the partition while the worker is in its critical section.
                try await Task.sleep(until: event.instant + plan.hold, clock: .continuous)
                guard ended.current == nil else { return }
                await isolateHolder(place, leader, watch)
            }
        } catch {
            fail(error)
        }
    }

    private func isolateHolder(_ place: Place, _ leader: TestServer, _ watch: Watch) async {
        await partitionable.isolate(follower)
        emit(.followerCutOff, of: follower)
        do {
            guard let deletedAt = try await instant(of: watch) else {
                throw ZooKeeperError(
                    .requestTimedOut, operation: "watch", path: watch.path,
                    detail: "the leader did not delete the znode within \(Self.timeout.brief) of the partition")
            }
            if let event = await ended.valueUnlessCancelled() ?? nil, case .cancelled(_, let held) = event.kind {
                let cancellation = Cancellation(
                    worker: event.worker,
                    round: event.round,
                    place: place,
                    held: held,
                    stopped: event.instant
                )
                emit(.holderNodeDeleted(cancellation), of: leader, at: deletedAt)
            }
        } catch {
            fail(error)
        }
        // Heal even if the task is cancelled, because a client of a partitioned server takes seconds to close.
        await partitionable.heal()
        emit(.partitionHealed, of: follower)
    }

    private func observer(of leader: TestServer) -> ZooKeeperClient.Configuration {
        var observer = client.connecting(to: leader.connectString)
        // Use a longer timeout so that the observer's session does not expire on a busy machine.
        observer.sessionTimeout = Servers.ensemble.sessionTimeout
        return observer.configuration
    }

    /// Returns when a client of the leader saw the znode deleted, or `nil` if that does not happen in time.
    private func instant(of watch: Watch) async throws -> ContinuousClock.Instant? {
        try await withThrowingTaskGroup(of: ContinuousClock.Instant?.self) { group in
            group.addTask {
                _ = try await watch.event()
                return ContinuousClock.now
            }
            group.addTask {
                try await Task.sleep(for: Self.timeout)
                return nil
            }
            defer { group.cancelAll() }
            return try await group.next() ?? nil
        }
    }

    private func fail(_ error: any Error) {
        guard !Task.isCancelled else { return }
        emit(.memberFailed("\(error)"), of: follower)
    }

    private func emit(_ kind: EnsembleEvent.Kind, of member: TestServer, at instant: ContinuousClock.Instant = .now) {
        report(EnsembleEvent(member: member.memberNumber ?? 0, instant: instant, kind: kind))
    }
}
