#if !WITHOUT_SCHEDULED_JOBS
import FoundationEssentials
import Synchronization
import ZooKeeper
import ZooKeeperLocks

/// An instance of a job that runs every minute. The znode `PATH-minute` contains the time, and each completion creates
/// a child of `PATH-runs`. The clock is in the middle of that minute, and therefore beyond any jitter.
struct SharedJob {
    private struct LeftToOtherInstance: Error {}

    private final class Clock: JobClock {
        let minute = Atomic(0)

        var now: Date { Date(timeIntervalSince1970: Double(minute.load(ordering: .relaxed)) * 60 + 30) }

        func sleep(until date: Date) async throws {
            while now < date { try await Task.sleep(for: .milliseconds(5)) }
        }
    }

    let path: String
    /// This instance fails in the minutes whose number has this remainder when it is divided by 3.
    let failingRemainder: Int

    func run(_ client: ZooKeeperClient) async throws {
        let clock = Clock()
        var options = ScheduledJob.Options(
            maximumAttempts: .max, retryDelay: .zero, makesUpMissedPeriod: true, clock: clock)
        options.label = "shared job"
        if path.hasSuffix("jitter") { options.maximumJitter = .seconds(30) }
        let job = try client.schedule(path, every: .seconds(60), options: options)
        try await withThrowingTaskGroup { group in
            group.addTask {
                for try await change in try client.changes(of: "\(path)-minute") {
                    clock.minute.store(
                        Int(String(decoding: change?.data ?? [], as: UTF8.self)) ?? 0, ordering: .relaxed)
                }
            }
            try await run(job) { time in
                let minute = Int(time.timeIntervalSince1970) / 60
                if minute % 3 == failingRemainder { throw LeftToOtherInstance() }
                try await client.create("\(path)-runs/\(minute)-", mode: .persistentSequential)
            }
            group.cancelAll()
        }
    }

    /// The current library runs a job that has a parent as a key of the set there.
    private func run(_ job: ScheduledJob, _ body: @escaping @Sendable (Date) async throws -> Void) async throws {
        #if !RELEASED_LIBRARY
        if let parent = job.path.parent, parent != .root {
            let set = try job.client.jobSet(parent, options: job.options)
            try set.setSchedules([String(job.path.name): job.schedule])
            return try await set.run { _, time, _ in try await body(time) }
        }
        #endif
        try await job.run { time, _ in try await body(time) }
    }
}
#endif
