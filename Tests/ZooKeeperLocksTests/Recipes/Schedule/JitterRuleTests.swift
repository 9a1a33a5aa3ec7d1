import Foundation
import Logging
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeperLocks

/// Checks the rule of jitter with random histories. `JITTER_SEEDS` sets their number, and `JITTER_SEED` selects one.
@Suite(.lightweight) struct JitterRuleTests {
    private static let seeds = RandomSeeds.of("JITTER", count: TestSelection.size(30, quick: 3))
    private static let schedules: [JobSchedule] = [
        .every(.seconds(3600)), .every(.seconds(1200)), .cron("10 * * * *", in: .gmt), .cron("0,15 * * * *", in: .gmt),
    ]

    /// The twin always runs alone, so a job in a set must also behave like one outside it.
    @Test(arguments: seeds, JobHost.allCases) func jobWithJitterBehavesLikeItsShiftedTwin(seed: UInt64, host: JobHost)
        async throws
    {
        let schedule = Self.schedules[Int(seed % 4)]
        let limit = Duration.seconds(seed.isMultiple(of: 3) ? 400 : 1800)
        let jitter = JobJitter(upTo: limit, path: RandomJob.path)
        let start = january(4, 22).milliseconds
        let times = Array(sequence(first: start, next: schedule.next).dropFirst().prefix(300))
        let dueTimes = times.map { $0 + jitter.delay(ofPeriodAt: $0, in: schedule) }
        let shifted = JobSchedule(nextTime: { time in dueTimes.first { $0 > time } }, summary: "shifted")

        let job = try await history(seed, host, on: schedule, jitter: limit, periods: times)
        let twin = try await history(seed, .alone, on: shifted, jitter: nil, periods: dueTimes)
        #expect(job.contains { $0.hasPrefix("attempt") })
        let differences = zip(job + ["end"], twin + ["end"]).filter { $0 != $1 }.map { "\($0), but the twin: \($1)" }
        #expect(differences.first == nil, "JITTER_SEED=\(seed)")
    }

    /// Returns a job's attempts, announcements and reports, in which each period is an index into `periods`.
    private func history(_ seed: UInt64, _ host: JobHost, on schedule: JobSchedule, jitter: Duration?, periods: [Int64])
        async throws
        -> [String]
    {
        var job = try await RandomJob(seed: seed, host: host)
        var announcements: [String] = []
        let indices = Dictionary(uniqueKeysWithValues: periods.enumerated().map { ($1.timestamp, $0) })
        func name(_ timestamp: String?) -> String { timestamp.flatMap { indices[$0] }?.description ?? timestamp ?? "" }

        try await job.start(on: schedule, jitter: jitter, hasLongRuns: true)
        for _ in 0..<40 {
            switch job.number(in: 0..<10) {
            case 0..<3:
                try await job.stopOldestInstance()
                if job.number(in: 0..<2) == 0 { job.clock.now += Double(job.number(in: 1..<9000)) }
                try await job.start(on: schedule, jitter: jitter, hasLongRuns: true)
            case 3: try await job.control.pause(reason: "")
            case 4..<7: try await job.control.resume()
            default: break
            }
            try await job.advance(by: job.number(in: 1..<2400))
            let status = try await job.control.status()
            let next = try #require(status?.nextScheduledTime).milliseconds
            announcements.append("announced \(name(next.timestamp)) for \(next + (status?.nextDelay ?? 0))")
        }
        try await job.end()
        return job.attempts.all.map { "attempt of \(name($0.period.timestamp)) at \($0.time.timestamp)" }
            + announcements + job.reports.all.map { "\($0.message) \(name($0.period)) \($0.count)" }
    }

    @Test(arguments: seeds, JobHost.allCases) func deploymentsNeitherRepeatNorHideAPeriod(seed: UInt64, host: JobHost)
        async throws
    {
        let comment: Comment = "JITTER_SEED=\(seed)"
        var job = try await RandomJob(seed: seed, host: host)
        var announced: Set<Int64> = []
        for _ in 0..<25 {
            let schedule = Self.schedules[job.number(in: 0..<4)]
            let jitter = [nil, Duration.seconds(400), .seconds(1800), .seconds(1800)][job.number(in: 0..<4)]
            let isRolling = job.number(in: 0..<2) == 0
            let earlierReports = job.reports.all.count
            if !isRolling { try await job.stopOldestInstance() }
            try await job.start(on: schedule, jitter: jitter, hasLongRuns: false)
            if job.instances.count > 1 { try await job.stopOldestInstance() }

            var upcoming: [Int64] = []
            for _ in 0..<job.number(in: 1..<5) {
                upcoming.append(try #require(try await job.control.status()?.nextScheduledTime).milliseconds)
                try await job.advance(by: job.number(in: 1..<900))
            }
            upcoming.append(try #require(try await job.control.status()?.nextScheduledTime).milliseconds)

            await flushLog()
            for report in job.reports.all.dropFirst(earlierReports) {
                // An instance is running at all times, so a miss could only name a period from before its schedule.
                #expect(!report.message.contains("missed"), comment)
                guard let period = report.period else { continue }
                let known = report.message.contains("drops") ? announced : Set(job.attempts.all.map(\.period))
                #expect(known.contains { $0.timestamp == period }, "\(report); \(comment)")
            }
            // A deployment before the scheduled time replaces the announcement, as it does without jitter.
            announced.formUnion(upcoming.filter { $0 <= job.clock.now.milliseconds })
        }
        try await job.advance(by: 3600)
        try await job.end()

        #expect(Set(job.completed.all).count == job.completed.all.count, comment)
        #expect(!announced.isEmpty)
        let explained = job.attempts.all.map(\.period.timestamp) + job.reports.all.compactMap(\.period)
        #expect(Set(announced.map(\.timestamp)).subtracting(explained) == [], comment)
    }
}

/// A job whose instances have random options, and whose attempts have random outcomes.
private struct RandomJob {
    struct Report: Sendable {
        var message: String
        var period: String?
        var count: String
    }

    private struct Handler: LogHandler {
        let reports: Recorder<Report>
        var metadata = Logger.Metadata()
        var logLevel = Logger.Level.notice

        subscript(metadataKey key: String) -> Logger.Metadata.Value? {
            get { metadata[key] }
            set { metadata[key] = newValue }
        }

        func log(event: LogEvent) {
            guard "\(event.message)".contains("job") else { return }
            reports.append(
                Report(
                    message: "\(event.message)", period: event.metadata?["zookeeper.job.period"]?.description,
                    count: event.metadata?["zookeeper.job.periods"]?.description ?? ""))
        }
    }

    static let path = NodePath(unchecked: "/jobs/nightly")

    let clock = ManualJobClock(now: january(5, 1, 7))
    let attempts = Recorder<(period: Int64, time: Int64)>()
    let completed = Recorder<Int64>()
    let reports = Recorder<Report>()
    let control: JobControl
    private(set) var instances: [Task<Void, any Error>] = []
    private var random: SeededGenerator
    /// The instances alternate between two clients, because they overlap in a rolling deployment.
    private var clients: [ZooKeeperClient]

    private let host: JobHost

    init(seed: UInt64, host: JobHost) async throws {
        self.host = host
        random = SeededGenerator(seed: seed)
        var configuration = MemoryEnsemble.testConfiguration
        configuration.logger = Logger(label: "job") { [reports] _ in Handler(reports: reports) }
        let ensemble = MemoryEnsemble()
        clients = try await [ensemble.connect(configuration), ensemble.connect(configuration)]
        control = try clients[0].schedule(Self.path, on: .onRequest, options: .init(clock: clock)).control
    }

    mutating func number(in range: Range<Int>) -> Int { Int.random(in: range, using: &random) }

    mutating func start(on schedule: JobSchedule, jitter: Duration?, hasLongRuns: Bool) async throws {
        var options = ScheduledJob.Options(clock: clock)
        options.maximumJitter = jitter
        options.maximumAttempts = number(in: 1..<6)
        options.retryDelay = .seconds(number(in: 1..<500))
        options.makesUpMissedPeriod = number(in: 0..<2) == 0
        if number(in: 0..<3) == 0 { options.maximumLateness = .seconds(number(in: 1..<3000)) }
        clients.reverse()
        let job = try clients[0].schedule(Self.path, on: schedule, options: options)
        let instance = Task { [clock, attempts, completed, host, seed = random.next()] in
            let random = Locked(SeededGenerator(seed: seed))
            try await host.run(job) { period in
                func number(in range: Range<Int>) -> Int { random.withLock { Int.random(in: range, using: &$0) } }
                attempts.append((period.milliseconds, clock.now.milliseconds))
                if hasLongRuns, number(in: 0..<3) == 0 {
                    try await clock.sleep(until: clock.now + Double(number(in: 1..<6000)))
                }
                if number(in: 0..<3) == 0 { throw JobFixture.Failure() }
                completed.append(period.milliseconds)
            }
        }
        instances.append(instance)
        try await advance(by: 0)
    }

    func advance(by seconds: Int) async throws {
        try await clock.advance(to: clock.now + Double(seconds), instances: instances.count)
    }

    mutating func stopOldestInstance() async throws {
        guard !instances.isEmpty else { return }
        let instance = instances.removeFirst()
        instance.cancel()
        try await instance.value
    }

    mutating func end() async throws {
        try await stopOldestInstance()
        for client in clients { await client.close() }
        await flushLog()
    }
}
