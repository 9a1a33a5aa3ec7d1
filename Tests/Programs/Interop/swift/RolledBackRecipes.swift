#if !WITHOUT_SCHEDULED_JOBS
import FoundationEssentials
import ZooKeeper
import ZooKeeperLocks

/// Uses a job set, a result store and shards, or in an earlier release the recipes that the changelog names for a rollback.
struct RolledBackRecipes {
    let path: String
    /// Selects the job's period and the result's key.
    let round: Int

    /// Returns the names of the recipes whose bodies have run.
    func run(_ client: ZooKeeperClient) async throws -> [String] {
        let (bodies, recorder) = AsyncStream.makeStream(of: String.self)
        try await runJob(client) { recorder.yield("job") }
        try await result(client).run { _ in recorder.yield("result") }
        try await runShard(client) { recorder.yield("shard") }
        recorder.finish()
        return await bodies.reduce(into: []) { $0.append($1) }
    }

    private func runJob(_ client: ZooKeeperClient, _ body: @escaping @Sendable () -> Void) async throws {
        let dates = (1...round).map { Date(timeIntervalSince1970: 1_600_000_000 + Double($0)) }
        let schedule = JobSchedule.dates { _ in dates }
        let options = ScheduledJob.Options(makesUpMissedPeriod: true)
        #if RELEASED_LIBRARY
        try await client.schedule("\(path)/jobs/acme", on: schedule, options: options).run { _, _ in body() }
        #else
        let set = try client.jobSet("\(path)/jobs", options: options)
        try set.setSchedules(["acme": schedule])
        let instance = Task { try await set.run { _, _, _ in body() } }
        for try await _ in try client.changes(of: "\(path)/jobs/acme/schedule") {
            if try await client.lastRun(ofJobAt: "\(path)/jobs/acme")?.lastSuccess == dates.last { break }
        }
        instance.cancel()
        try await instance.value
        #endif
    }

    private func result(_ client: ZooKeeperClient) throws -> RunOnce {
        let key = "order/\(round)"
        #if RELEASED_LIBRARY
        return try client.runOnce(
            NodePath("\(path)/results").appending(key: key), options: .init(timeToLive: .seconds(3600)))
        #else
        return try client.resultStore("\(path)/results", timeToLive: .seconds(3600)).runOnce(key)
        #endif
    }

    private func runShard(_ client: ZooKeeperClient, _ body: @escaping @Sendable () -> Void) async throws {
        #if RELEASED_LIBRARY
        try await client.election("\(path)/shards/0").withLeadership { _ in body() }
        #else
        let (starts, recorder) = AsyncStream.makeStream(of: Void.self)
        let instance = Task {
            try await client.shards("\(path)/shards", count: 1).run { _, _ in
                recorder.yield()
                try await Task.sleep(for: .seconds(600))
            }
        }
        for await _ in starts.prefix(1) { body() }
        instance.cancel()
        try await instance.value
        #endif
    }
}
#endif
