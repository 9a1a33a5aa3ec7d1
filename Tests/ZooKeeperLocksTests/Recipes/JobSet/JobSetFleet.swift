import Foundation
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

/// An ensemble and a manual clock on which a test starts and stops the instances of one set.
struct JobSetFleet: Sendable {
    struct Run: Hashable, Sendable {
        var key: String
        var time: Date

        init(_ key: String, _ time: Date) {
            self.key = key
            self.time = time
        }
    }

    struct Instance: Sendable {
        let set: JobSet
        let task: Task<Void, any Error>

        func stop() async throws {
            task.cancel()
            try await task.value
            await set.client.close()
        }
    }

    static let hourly = JobSchedule.every(.seconds(3600))
    static let path = NodePath(unchecked: "/reports")

    let ensemble = MemoryEnsemble()
    let clock = ManualJobClock(now: january(5, 0, 30))
    let log = Recorder<String>()
    let starts = Recorder<Run>()
    let completions = Recorder<Run>()

    /// A schedule that starts a period at this minute of every hour.
    static func hourly(at minute: Int) -> JobSchedule { .cron("\(minute) * * * *", in: .gmt) }

    func start(
        _ schedules: [String: JobSchedule]?, limit: Int = 8, _ options: ScheduledJob.Options = .init(),
        retention: Duration? = nil, _ body: @escaping @Sendable (Run) async throws -> Void = { _ in }
    ) async throws -> Instance {
        var options = options
        options.clock = clock
        let client = try await ensemble.connect(MemoryEnsemble.testConfiguration.logging(to: log))
        var set = try client.jobSet(Self.path, maximumConcurrentRuns: limit, options: options)
        if let retention { set.retention = retention }
        if let schedules { try set.setSchedules(schedules) }
        let task = Task { [set] in
            try await set.run { key, time, _ in
                starts.append(Run(key, time))
                try await body(Run(key, time))
                completions.append(Run(key, time))
            }
        }
        return Instance(set: set, task: task)
    }

    func status(of key: String) async throws -> JobStatus? {
        try await ensemble.with { try await $0.jobControl(Self.path.appending(key: key)).status() }
    }

    func lines(containing text: String) async -> [String] {
        await flushLog()
        return log.all.filter { $0.contains(text) }
    }

    var problems: [String] {
        get async {
            await flushLog()
            return log.all.filter { $0.hasPrefix("warning") || $0.hasPrefix("error") }
        }
    }
}
