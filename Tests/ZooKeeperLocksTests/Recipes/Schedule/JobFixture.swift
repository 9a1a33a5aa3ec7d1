import Foundation
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// The time on a day in January 2027, in UTC.
func january(_ day: Int, _ hour: Int, _ minute: Int = 0, _ second: Int = 0) -> Date {
    Date(timeIntervalSince1970: Double(1_798_761_600 + (((day - 1) * 24 + hour) * 60 + minute) * 60 + second))
}

/// The two ways to run an instance of a job.
enum JobHost: CaseIterable {
    case alone, set

    func run(_ job: ScheduledJob, _ body: @escaping @Sendable (Date) async throws -> Void) async throws {
        guard self == .set else { return try await job.run { period, _ in try await body(period) } }
        let set = try job.client.jobSet(try #require(job.path.parent), options: job.options)
        try set.setSchedules([String(job.path.name): job.schedule])
        try await set.run { _, period, _ in try await body(period) }
    }
}

/// An ensemble and a manual clock on which a test starts and stops the instances of one job.
struct JobFixture: Sendable {
    struct Failure: Error {}

    struct Instance: Sendable {
        let client: ZooKeeperClient
        let task: Task<Void, any Error>

        func stop() async throws {
            task.cancel()
            try await task.value
            await client.close()
        }
    }

    static let nightly = JobSchedule.daily(hour: 2, in: .gmt)

    let ensemble = MemoryEnsemble()
    let path = NodePath(unchecked: "/jobs/nightly")
    let clock: ManualJobClock
    let log = Recorder<String>()
    /// The scheduled time of each attempt.
    let periods = Recorder<Date>()
    /// The time at which each attempt started.
    let starts = Recorder<Date>()

    init(at now: Date) { clock = ManualJobClock(now: now) }

    /// - Parameter body: Receives the number of the attempt, counted over all periods and instances.
    func start(
        on schedule: JobSchedule = nightly, _ options: ScheduledJob.Options = .init(),
        _ body: @escaping @Sendable (Int) async throws -> Void = { _ in }
    ) async throws -> Instance {
        var options = options
        options.clock = clock
        let client = try await ensemble.connect(MemoryEnsemble.testConfiguration.logging(to: log))
        let job = try client.schedule(path, on: schedule, options: options)
        let task = Task {
            try await job.run { period, _ in
                starts.append(clock.now)
                try await body(periods.append(period))
            }
        }
        return Instance(client: client, task: task)
    }

    /// Runs one instance until `end`.
    func run(
        until end: Date, on schedule: JobSchedule = nightly, _ options: ScheduledJob.Options = .init(),
        _ body: @escaping @Sendable (Int) async throws -> Void = { _ in }
    ) async throws {
        let instance = try await start(on: schedule, options, body)
        try await clock.advance(to: end)
        try await instance.stop()
    }

    /// Runs `body` with an idle instance, and with the job's operations on another client.
    func operate(
        on schedule: JobSchedule = nightly, _ options: ScheduledJob.Options = .init(),
        work: @escaping @Sendable (Int) async throws -> Void = { _ in }, _ body: (JobControl) async throws -> Void
    ) async throws {
        let instance = try await start(on: schedule, options, work)
        try await clock.advance(to: clock.now)
        try await ensemble.with { try await body($0.jobControl(path)) }
        try await instance.stop()
    }

    func lastRun() async throws -> JobRun? { try await ensemble.with { try await $0.lastRun(ofJobAt: path) } }

    func lines(containing text: String) async -> [String] {
        await flushLog()
        return log.all.filter { $0.contains(text) }
    }
}
