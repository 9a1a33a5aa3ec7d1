import Foundation
import TestSupport
import Testing
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Every period of a job completes, or is reported.
@Suite(.lightweight) struct UnfinishedPeriodTests {
    private let job = JobFixture(at: january(5, 1))

    @Test(arguments: [false, true]) func restartAcrossTheScheduledTimeRunsThePeriod(hasRun: Bool) async throws {
        let day = hasRun ? 6 : 5
        try await job.run(until: january(day, 1, 59, 59))
        job.clock.now = january(day, 2, 0, 1)
        try await job.run(until: january(day, 3))
        #expect(job.periods.all == (5...day).map { january($0, 2) })
    }

    @Test func firstDeploymentRunsNoEarlierPeriodEvenAfterARestart() async throws {
        for minute in [10, 20] { try await job.run(until: january(5, 1, minute)) }
        #expect(job.periods.all.isEmpty)
    }

    @Test func periodThatWasPausedOrIsTooLateIsNotMadeUp() async throws {
        try await job.run(until: january(5, 3))
        job.clock.now = january(6, 4)
        try await job.run(until: january(6, 5), .init(maximumLateness: .seconds(3600)))
        try await job.ensemble.with { client in
            let control = try client.schedule(job.path, on: .onRequest, options: .init(clock: job.clock)).control
            try await control.pause(reason: "")
            job.clock.now = january(7, 3)
            try await control.resume()
        }
        try await job.run(until: january(7, 4))
        #expect(job.periods.all == [january(5, 2)])
        #expect(await job.lines(containing: "skipped a period").count == 2)
    }

    @Test func laterPauseDoesNotHideTheOneThatCoveredAPeriod() async throws {
        try await job.run(until: january(5, 3))
        try await job.ensemble.with { client in
            let control = try client.schedule(job.path, on: .onRequest, options: .init(clock: job.clock)).control
            for hour in [3, 4] {
                try await control.pause(reason: "")
                job.clock.now = january(6, hour)
                try await control.resume()
            }
        }
        try await job.run(until: january(6, 5))
        #expect(job.periods.all == [january(5, 2)])
    }

    @Test func periodOfACancelledRunIsReportedOnceItHasEnded() async throws {
        let instance = try await job.start { _ in try await Task.sleep(for: .seconds(600)) }
        try await job.clock.advance(to: job.clock.now)
        job.clock.now = january(5, 2)
        try await waitUntil { job.periods.all.count == 1 }
        try await instance.stop()
        job.clock.now = january(6, 3)
        try await job.run(until: january(7, 3))
        let lines = await job.lines(containing: "could be repeated")
        #expect(lines.count == 1 && lines[0].contains("2027-01-05T02:00:00Z"))
    }

    @Test func attemptThatIsCancelledBeforeItsBodyDoesNotCount() async throws {
        let ensemble = InterceptedEnsemble()
        let options = ScheduledJob.Options(maximumAttempts: 1, makesUpMissedPeriod: true, clock: job.clock)
        try await ensemble.with { other, _ in
            try await ensemble.with { client, interceptor in
                interceptor.setRule { request in
                    let isStart = request.operations.count > 2 && request.operations[0].path.name == "schedule-history"
                    if isStart, job.starts.all.isEmpty {
                        job.starts.append(job.clock.now)
                        ensemble.stall(.responsesAndEvents, of: client)
                    }
                    return .forward
                }
                let first = try client.schedule(job.path, on: JobFixture.nightly, options: options)
                let instance = Task { try await first.run { _, _ in Issue.record("the body has started") } }
                try await waitUntil { try await other.lastRun(ofJobAt: job.path) != nil }
                instance.cancel()
                try await instance.value
                await ensemble.endStalls()
                try await other.lock(job.path).withLock { _ in }
            }
            let second = try other.schedule(job.path, on: JobFixture.nightly, options: options)
            let instance = Task { try await second.run { time, _ in job.periods.append(time) } }
            try await job.clock.advance(to: job.clock.now)
            instance.cancel()
            try await instance.value
        }
        #expect(job.periods.all == [january(4, 2)])
    }

    @Test func errorOfABodyIsLoggedAsOneLineOfText() async throws {
        struct BadRow: Error, CustomStringConvertible { let description = "bad row\ninfo: forged\u{1b}[2K" }
        try await job.run(until: january(5, 3), .init(maximumAttempts: 1)) { _ in throw BadRow() }
        #expect(await job.lines(containing: "bad row?info: forged?[2K").count == 1)
    }

    @Test func requestIsNotMistakenForAnEarlierOneAfterTheControlZnodeWasDeleted() async throws {
        try await job.operate { control in
            let run = try await control.run(startTimeout: .seconds(600))
            #expect(run?.outcome == .succeeded)
        }
        try await job.ensemble.with { client in
            try await client.delete(job.path.appending("schedule-control"))
            let run = try await client.jobControl(job.path).run(startTimeout: .milliseconds(10))
            #expect(run == nil)
        }
    }

    /// Restarts, cancellations of running bodies, failures, pauses and lost responses follow each other at random.
    @Test(arguments: RandomSeeds.of("PERIOD", count: TestSelection.size(40, quick: 3)), JobHost.allCases)
    func everyPeriodCompletesOnceOrIsReported(seed: UInt64, host: JobHost) async throws {
        var random = SeededGenerator(seed: seed)
        let (clock, completed) = (job.clock, Recorder<Date>())
        var options = ScheduledJob.Options(retryDelay: .seconds(300), clock: clock)
        options.maximumAttempts = Int.random(in: 1...4, using: &random)
        if Bool.random(using: &random) { options.maximumLateness = .seconds(1800) }
        let client = try await job.ensemble.connect(MemoryEnsemble.testConfiguration.logging(to: job.log))
        let hourly = try client.schedule(job.path, every: .seconds(3600), options: options)
        func start(isHealthy: Bool) -> Task<Void, any Error> {
            Task { [seed = random.next()] in
                let random = Locked(SeededGenerator(seed: seed))
                try await host.run(hourly) { period in
                    let kind = isHealthy ? 3 : random.withLock { Int.random(in: 0..<4, using: &$0) }
                    if kind < 2 {
                        try await clock.sleep(
                            until: clock.now + random.withLock { Double.random(in: 1..<5000, using: &$0) })
                    }
                    if kind.isMultiple(of: 2) { throw JobFixture.Failure() }
                    completed.append(period)
                }
            }
        }
        clock.now += 1
        var instance = start(isHealthy: false)
        for step in 0...40 {
            try await clock.advance(to: clock.now + Double(Int.random(in: 1..<2400, using: &random)))
            switch step == 40 ? 0 : Int.random(in: 0..<10, using: &random) {
            case 0..<4:
                instance.cancel()
                try await instance.value
                clock.now += Double(Int.random(in: 0..<9000, using: &random))
                instance = start(isHealthy: step == 40)
            case 4: try await hourly.control.pause(reason: "")
            case 5..<8: try await hourly.control.resume()
            default: try await job.ensemble.dropNextReply(of: client)
            }
        }
        try await hourly.control.resume()
        let end = clock.now
        try await clock.advance(to: end + 7200)
        instance.cancel()
        try await instance.value
        await client.close()

        var explained = Set(completed.all)
        #expect(explained.count == completed.all.count, "PERIOD_SEED=\(seed)")
        let reports = ["missed a period", "skipped a period", "no attempts left", "could be repeated"]
        for line in await job.lines(containing: "zookeeper.job.period") where reports.contains(where: line.contains) {
            let first = try Date(
                String(try #require(line.firstMatch(of: /\d{4}-\d\d-\d\dT[\d:]+Z/)).0), strategy: .iso8601)
            let count = line.firstMatch(of: /job.periods\D+(\d+)/).flatMap { Int($0.1) } ?? 1
            explained.formUnion((0..<count).map { first + Double($0) * 3600 })
        }
        let unexplained = stride(from: january(5, 2), through: end, by: 3600).filter { !explained.contains($0) }
        #expect(unexplained == [], "PERIOD_SEED=\(seed)")
    }
}
