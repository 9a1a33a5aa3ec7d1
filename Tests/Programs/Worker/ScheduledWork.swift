import FoundationEssentials
import Glibc
import ZooKeeper
import ZooKeeperLocks

/// Takes part in a scheduled job, and logs the number of each period when its body starts and ends.
struct ScheduledWork: Work {
    private struct OffsetClock: JobClock {
        let offset: Double

        var now: Date { Date() + offset }
        func sleep(until date: Date) async throws { try await Task.sleep(for: .seconds(date.timeIntervalSince(now))) }
    }

    private let eventLog: EventLog
    private let period: Int
    private let clock: OffsetClock
    /// The first runner of each period whose number is a multiple of this kills itself, except in the job's first
    /// period, which may be too close to its end for a retry.
    private let crashInterval: Int

    init?(file: String, numbers: [Int]) {
        guard numbers.count == 3 else { return nil }
        eventLog = EventLog(file)
        (period, clock, crashInterval) = (numbers[0], OffsetClock(offset: Double(numbers[1]) / 1000), numbers[2])
    }

    func run(_ client: ZooKeeperClient) async throws {
        let job = try client.schedule("/jobs/report", every: .milliseconds(period), options: .init(clock: clock))
        try await job.run { date, _ in
            let number = Int((date.timeIntervalSince1970 * 1000).rounded()) / period
            eventLog.append("start \(number)")
            let isFirstPeriod = try await client.children("/jobs").count == 1
            if isFirstPeriod {
                _ = try await client.create("/jobs/started")
            } else if number.isMultiple(of: crashInterval), try await job.lastRun()?.attempt == 1 {
                kill(getpid(), SIGKILL)
            }
            eventLog.append("end \(number)")
        }
    }
}
