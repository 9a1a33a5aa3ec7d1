import Logging
import ZooKeeper
import _ZooKeeperMutex

/// One instance of a ``ShardGroup``. It updates the ``ShardAssignment``, and keeps a worker for each of its shards.
struct ShardMember {
    typealias Work = @Sendable (_ shard: Int, Lease) async throws -> Void

    private static let retryPause: Duration = .milliseconds(200)
    /// The longest pause for each member before an update. All members react to a change, and only one write succeeds.
    private static let pausePerMember: Duration = .milliseconds(2)

    private let group: ShardGroup
    private let store: AssignmentStore
    private let origin: (file: String, line: Int)
    private let work: Work
    /// Ends the member's current wait.
    private let signal: Signal = Signal()
    private var workers: [Int: ShardWorker] = [:]
    /// The shards that an operator has asked to move, until the assignment has recorded that.
    private var revoked: Set<Int> = []
    private var membership: Lease?
    /// Since when which version of the assignment has had unassigned shards.
    private var stall: (zxid: Int64?, start: ContinuousClock.Instant)?
    /// When the workers and the stall were last compared with their time limits.
    private var checkedAt: ContinuousClock.Instant = .now
    /// Until when the member takes no shards, because it could not enter the queues of some.
    private var fullUntil: ContinuousClock.Instant?
    private var shardCount: Int = 0

    private var client: ZooKeeperClient { group.client }

    init(of group: ShardGroup, file: String, line: Int, _ work: @escaping Work) {
        self.group = group
        store = AssignmentStore(group: group)
        origin = (file, line)
        self.work = work
    }

    mutating func run() async throws {
        var failure: (any Error)?
        while failure == nil, !client.mustStopCurrentTask {
            do {
                try await takePart()
            } catch  where client.isOrderlyStop(error) {
                break
            } catch  where error.isMissingChroot {
                await client.sleepWithoutChroot(error)
            } catch {
                failure = error
            }
        }
        await stop(hasFailed: failure != nil)
        if let failure { throw failure }
    }

    // MARK: Membership

    /// Joins the group, and follows its changes until the membership ends or the instance must stop.
    private mutating func takePart() async throws {
        for worker in workers.values { worker.assign(under: nil) }
        await membership.take()?.release()
        let lease = try await group.members.acquire(following: .unlimited, file: origin.file, line: origin.line)
        membership = lease
        _ = lease.holder.onLoss { [signal] _ in signal.raise() }
        // Keeping the watches until the next ones are set saves their removal.
        var watches: [Watch] = []
        while lease.isHeld, !client.mustStopCurrentTask {
            let change = signal.next()
            // A worker that was asked to resign may start again only after a later read of the assignment.
            try removeEndedWorkers()
            let snapshot = try await CallPlan.unlimited.perform(with: client, on: group.path) {
                [store] () async throws(ZooKeeperError) in try await store.read()
            }
            watches = snapshot.watches
            guard snapshot.liveNames.contains(lease.node.nameString) else { return }
            if try await update(snapshot, as: lease) { await wait(for: change, watches, snapshot) }
            await client.sleep(for: Self.pausePerMember * snapshot.assignment.members.count * Double.random(in: 0...1))
        }
    }

    private func wait(for change: Promise<Void>, _ watches: [Watch], _ snapshot: AssignmentStore.Snapshot) async {
        // Work that starts again does not report that it is waiting, because thousands of shards can keep failing.
        var deadlines = [checkedAt + group.overdueTime]
        if let stall { deadlines.append(stall.start + patience(snapshot)) }
        if let fullUntil, fullUntil > checkedAt { deadlines.append(fullUntil) }
        for case .waiting(let start, _) in workers.values.map(\.activity) where start + group.overdueTime > checkedAt {
            deadlines.append(start + group.overdueTime)
        }
        let observer = Task { [deadline = deadlines.min()] in
            await Watch.waitForAny(of: watches, until: deadline)
            change.resolve(())
        }
        defer { observer.cancel() }
        await client.sleep(until: change)
    }

    /// How long shards may stay unassigned before the members that should have taken them are skipped.
    private func patience(_ snapshot: AssignmentStore.Snapshot) -> Duration {
        group.patience + Self.pausePerMember * (2 * snapshot.assignment.members.count)
    }

    // MARK: Assignment

    /// Takes this member's share, and starts its workers. Returns whether it can now wait for a change.
    private mutating func update(_ snapshot: AssignmentStore.Snapshot, as lease: Lease) async throws -> Bool {
        var assignment = snapshot.assignment
        assignment.update(in: situation(of: lease, snapshot))
        let isChanged = assignment != snapshot.assignment
        if isChanged {
            // After a lost response, the repeated write fails on its version, and the next read shows the outcome.
            let isWritten = try await CallPlan.unlimited.perform(with: client, on: group.path) {
                [store, assignment] () async throws(ZooKeeperError) in
                try await store.write(assignment, replacing: snapshot)
            }
            guard isWritten else { return false }
        }
        let hadRevokedShards = !exchange(&revoked, with: []).isEmpty
        try run(assignment.shards(of: lease.node.nameString), under: lease)
        return !isChanged && !hadRevokedShards
    }

    private mutating func situation(of lease: Lease, _ snapshot: AssignmentStore.Snapshot) -> ShardAssignment.Situation
    {
        checkedAt = .now
        var situation = ShardAssignment.Situation(
            name: lease.node.nameString, liveNames: snapshot.liveNames, unwanted: revoked)
        var withoutRoom: Set<Int> = []
        for (shard, worker) in workers {
            switch worker.activity {
            case .running: situation.running.insert(shard)
            case .stopping: situation.unwanted.insert(shard)
            case .waiting(let start, _) where start + group.overdueTime > checkedAt: break
            case .waiting(_, isQueued: true): situation.overdue.insert(shard)
            case .waiting(let start, isQueued: false):
                // A worker is not queued either while it pauses between two terms.
                if start + group.overdueTime + TermBackoff.longestPause <= checkedAt { withoutRoom.insert(shard) }
            }
        }
        if !withoutRoom.isEmpty { fullUntil = checkedAt + group.overdueTime }
        if let fullUntil, fullUntil > checkedAt { situation.withoutRoom = withoutRoom }
        if snapshot.assignment.unassignedShards.isSubset(of: situation.unwanted) {
            stall = nil
        } else if let stall, stall.zxid == snapshot.stat?.mzxid {
            situation.isStalled = stall.start + patience(snapshot) <= checkedAt
            // If skipping members changes nothing, the next try must wait again.
            if situation.isStalled { self.stall?.start = checkedAt }
        } else {
            stall = (snapshot.stat?.mzxid, checkedAt)
        }
        return situation
    }

    // MARK: Workers

    private mutating func run(_ shards: Set<Int>, under lease: Lease) throws {
        for (shard, worker) in workers { worker.assign(under: shards.contains(shard) ? lease : nil) }
        for shard in shards.sorted() where workers[shard] == nil {
            let worker = ShardWorker(
                try group.election(of: shard), under: lease, overdueTime: group.overdueTime, onChange: signal.raise)
            worker.start(file: origin.file, line: origin.line) { [work] in try await work(shard, $0) }
            workers[shard] = worker
        }
        guard exchange(&shardCount, with: shards.count) != shards.count else { return }
        client.configuration.logger.report(
            .info, "this instance's share of the shards has changed",
            metadata: ["zookeeper.lock.path": "\(group.path)", "zookeeper.shard.share": "\(shards.count)"])
    }

    private mutating func removeEndedWorkers() throws {
        for (shard, worker) in workers {
            guard let end = worker.end else { continue }
            workers[shard] = nil
            if case .revoked = end { revoked.insert(shard) }
            if case .failed(let error) = end { throw error }
        }
    }

    /// Ends all work, and leaves the group. At a shutdown, each election stops its own work, gracefully for a service.
    private mutating func stop(hasFailed: Bool) async {
        let all = Array(workers.values)
        for worker in all { worker.drain() }
        if hasFailed { for worker in all { worker.cancel() } }
        let name = membership?.node.nameString
        // Until this has succeeded, the shards that have stopped wait for the slowest one.
        let departure = Task { [store] in
            guard let name else { return }
            while (try? await store.leave(name)) == nil { try await Task.sleep(for: Self.retryPause) }
        }
        await withTaskCancellationHandler {
            for worker in all { await worker.waitForEnd() }
        } onCancel: {
            TimerThread.shared.schedule(at: .now) { for worker in all { worker.cancel() } }
        }
        departure.cancel()
        _ = await departure.result
        // Closing the client would otherwise follow the release immediately.
        let endDelay = client.currentSession?.delayShutdownForCleanup(recordsWork: true)
        defer { endDelay?() }
        await membership.take()?.release()
        guard name != nil, client.state == .connected else { return }
        // The calling task may be cancelled.
        await Task { [store, group] in
            try? await ZooKeeperClient.withDeadline(.now + group.cleanupLimit) { () async throws(ZooKeeperError) in
                try await store.deleteIfUnused()
            }
        }.value
    }
}

/// Lets any thread end a member's wait.
private final class Signal: Sendable {
    private let pending: Locked<Promise<Void>?> = Locked(nil)

    /// Returns a promise that the next call of ``raise()`` resolves.
    func next() -> Promise<Void> {
        let promise = Promise<Void>()
        pending.withLock { $0 = promise }
        return promise
    }

    @Sendable func raise() {
        guard let promise = pending.withLock({ $0.take() }) else { return }
        // The thread that stops the holders must not resume a task.
        TimerThread.shared.schedule(at: .now) { promise.resolve(()) }
    }
}
