import Foundation
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

extension Work {
    static let maximumJobAttempts = 3

    private struct InjectedFailure: Error {}

    /// Takes part in a job with a period of one second until the run ends. One attempt in four fails.
    func scheduledJob(_ random: inout SeededGenerator) async throws {
        let options = ScheduledJob.Options(maximumAttempts: Self.maximumJobAttempts, retryDelay: .milliseconds(100))
        let job = try client.schedule(Paths.job, every: .seconds(1), options: options)
        let seed = random.next()
        try await withThrowingTaskGroup { group in
            group.addTask { try await Task.sleep(until: assignment.end) }
            group.addTask {
                var random = SeededGenerator(seed: seed)
                var lastPeriod: Int64?
                defer { if let lastPeriod { journal.write(.jobStopped(period: lastPeriod)) } }
                try await job.run { time, lease in
                    lastPeriod = time.period
                    journal.write(.jobStarted(period: time.period, token: lease.fencingToken.rawValue))
                    try await attempt([Paths.job], for: holdLength(&random)) { body in await body(lease) }
                    try Task.checkCancellation()
                    if random.next() % 4 == 0 { throw InjectedFailure() }
                }
            }
            defer { group.cancelAll() }
            try await group.next()
        }
        // The client starts to shut down before the workload does, and `run` then returns immediately.
        try await Task.sleep(for: .milliseconds(20))
    }

    /// Records which attempt completed the job's latest period. A body cannot know that, because the worker may lose
    /// the lock before the completion is recorded.
    func jobRecord(_: inout SeededGenerator) async throws {
        if let run = try await client.lastRun(ofJobAt: Paths.job), run.outcome == .succeeded {
            journal.write(.jobCompleted(period: run.scheduledTime.period, attempt: run.attempt))
        }
        try await Task.sleep(for: .milliseconds(400))
    }
}

extension Date {
    fileprivate var period: Int64 { Int64(timeIntervalSince1970.rounded()) }
}
