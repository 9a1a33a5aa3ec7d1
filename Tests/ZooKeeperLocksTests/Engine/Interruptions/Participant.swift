import TestSupport
import ZooKeeper
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeperLocks

/// What a step of a ``SweptCall`` uses: its client and timeout, and bodies that the ``HolderLedger`` checks.
struct Participant: Sendable {
    enum Role { case earlierHolder, caller, localWaiter, remoteWaiter }

    let role: Role
    let client: ZooKeeperClient
    let timeout: Duration?
    let ledger: HolderLedger
    let isQuiet: Promise<Void>
    /// The instances of a job on one client must share one value.
    let jobs: SharedJobs

    /// A body that holds `resources` until the test ends it.
    func hold(_ lease: Lease, _ resources: Set<String> = ["r"], as access: HolderLedger.Access = .exclusive)
        async throws
    {
        try await ledger.run(
            .init(role: role, resources: resources, access: access, token: lease.fencingToken) {
                lease.isHeld
            })
    }

    func holdPermit(_ lease: Lease) async throws {
        try await hold(lease, as: .permit(of: lease.contender.lockQueue.policy.permits ?? 0))
    }

    func hold(_ batch: ClaimedBatch) async throws {
        guard let token = batch.items.map(\.fencingToken).max() else { return }
        let items = Set(batch.items.map(\.id))
        try await ledger.run(
            .init(role: role, resources: items, access: .exclusive, token: token) { batch.isHeld })
    }

    /// A body whose work counts towards ``SweptCall/maximumCompletions``.
    func work(_ lease: Lease) async throws {
        try await hold(lease)
        ledger.recordCompletion()
    }

    /// Runs an instance of a group of two shards until nothing is left to do.
    func runShards() async throws {
        let shards = try client.shards("/r", count: 2)
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                try await shards.run { shard, lease in
                    try await hold(lease, ["\(shard)"])
                    // Work that returns would start again.
                    _ = await Promise<Void>().valueUnlessCancelled()
                }
            }
            group.addTask { _ = await isQuiet.valueUnlessCancelled() }
            try await group.next()
            group.cancelAll()
        }
    }

    /// Runs an instance of a set with one due job until that is complete and nothing is left to do.
    func runJobSet() async throws {
        let set = try jobs.sharedValue(of: client.jobSet("/r", options: job().options))
        try set.setSchedules(["key": JobFixture.nightly])
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await set.run { _, _, lease in try await work(lease) } }
            group.addTask {
                _ = await ledger.firstCompletion.valueUnlessCancelled()
                _ = await isQuiet.valueUnlessCancelled()
            }
            try await group.next()
            group.cancelAll()
        }
    }

    /// Returns the job at `/r`. Its clock never advances, so exactly one period is due.
    func job() throws -> ScheduledJob {
        let options = ScheduledJob.Options(
            retryDelay: .zero, makesUpMissedPeriod: true, clock: ManualJobClock(now: january(5, 3)))
        return jobs.sharedValue(of: try client.schedule("/r", on: JobFixture.nightly, options: options))
    }

    /// Runs an instance of the job until nothing is left to do.
    ///
    /// - Parameter untilCompleted: Whether some instance must also have completed the period by then.
    func runJob(untilCompleted: Bool = true) async throws {
        let job = try job()
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await job.run { _, lease in try await work(lease) } }
            group.addTask {
                if untilCompleted { _ = await ledger.firstCompletion.valueUnlessCancelled() }
                _ = await isQuiet.valueUnlessCancelled()
            }
            try await group.next()
            group.cancelAll()
        }
    }
}

/// The job and the set of each client in a ``ParticipantGroup``.
final class SharedJobs: Sendable {
    private let jobs = Locked([ScheduledJob]())
    private let sets = Locked([JobSet]())

    func sharedValue(of set: JobSet) -> JobSet {
        sets.withLock { sets in
            if let first = sets.first(where: { $0.client === set.client }) { return first }
            sets.append(set)
            return set
        }
    }

    func sharedValue(of job: ScheduledJob) -> ScheduledJob {
        jobs.withLock { jobs in
            if let first = jobs.first(where: { $0.lock.client === job.lock.client }) { return first }
            jobs.append(job)
            return job
        }
    }
}
