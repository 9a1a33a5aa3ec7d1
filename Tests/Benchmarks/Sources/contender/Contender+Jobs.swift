import FoundationEssentials
import Synchronization
import ZooKeeper
import ZooKeeperLocks

extension Contender {
    /// Times the delay from a period's start until the last of many jobs runs. An earlier period creates their records.
    static func jobs(_ request: Request, _ sessions: Sessions) async throws -> Response {
        let client = try await sessions.first(1)[0]
        let count = request.count ?? 1
        let pause = 0.5 + Double(count) / 500
        let dates = [Date() + pause, Date() + 2 * pause]
        let delays = Mutex<[Double]>([])
        try await withThrowingTaskGroup { group in
            for number in 0..<count {
                let schedule = JobSchedule.dates { start in dates.filter { $0 > start } }
                let job = try client.schedule("\(request.path)/job-\(number)", on: schedule)
                group.addTask { @Sendable in
                    try await job.run { time, _ in
                        if time > dates[0] + pause / 2 { delays.withLock { $0.append(Date().timeIntervalSince(time)) } }
                    }
                }
            }
            try await group.waitForAll()
        }
        return delays.withLock { Response(grants: $0.count, elapsedNs: Int64(($0.max() ?? 0) * 1e9)) }
    }

    /// Measures the CPU time that jobs use between their periods.
    static func idleJobs(_ request: Request, _ sessions: Sessions) async throws -> Response {
        let client = try await sessions.first(1)[0]
        let count = request.count ?? 1
        let schedule = JobSchedule.every(.seconds(24 * 3600))
        return try await withThrowingTaskGroup(of: Void.self) { group in
            for number in 0..<count {
                let job = try client.schedule("\(request.path)/job-\(number)", on: schedule)
                group.addTask { try await job.run { _, _ in } }
            }
            try await Task.sleep(for: .seconds(0.5 + Double(count) / 500))
            let start = ContinuousClock.now
            let used = cpuTime()
            try await Task.sleep(for: .seconds(request.seconds ?? 1))
            let response = Response(
                grants: count, idleCpuNs: cpuTime() - used, idleElapsedNs: (ContinuousClock.now - start).nanoseconds)
            group.cancelAll()
            try await group.waitForAll()
            return response
        }
    }
}
