import Foundation
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

@Suite(.lightweight) struct JobJitterTests {
    /// The delay of the fixture's job in milliseconds. It is fixed, because all versions must agree on it.
    private static let delay: Int64 = 3145953

    private let job = JobFixture(at: january(5, 1))

    private func options(_ options: ScheduledJob.Options = .init()) -> ScheduledJob.Options {
        var options = options
        options.maximumJitter = .seconds(3600)
        return options
    }

    private func due(_ day: Int) -> Date { Date(milliseconds: january(day, 2).milliseconds + Self.delay) }

    private func status() async throws -> JobStatus {
        try #require(try await job.ensemble.with { try await $0.jobControl(job.path).status() })
    }

    @Test(arguments: [Duration.seconds(10), .seconds(3600), .seconds(Int64.max)])
    func delaysOfSimilarPathsAreSpreadOverTheLimitOrHalfOfThePeriod(limit: Duration) throws {
        let range = min(limit, .seconds(30)).milliseconds
        var counts = [Int](repeating: 0, count: 10)
        for tenant in 0..<2000 {
            let jitter = JobJitter(upTo: limit, path: try NodePath("/jobs/tenant-\(tenant)"))
            let delay = jitter.delay(ofPeriodAt: 0, in: .every(.seconds(60)))
            try #require((0..<range).contains(delay))
            counts[Int(delay * 10 / range)] += 1
        }
        #expect(counts.allSatisfy { (150...250).contains($0) }, "\(counts)")
    }

    @Test func allInstancesWaitForTheSameDelayWithoutTheLock() async throws {
        let instances = [try await job.start(options()), try await job.start(options())]
        try await job.clock.advance(to: due(5) - 1, instances: 2)
        #expect(try await instances[0].client.queue(of: job.path).entries.isEmpty)
        try await job.clock.advance(to: due(7) - 1, instances: 2)
        for instance in instances {
            await instance.client.shutDown()
            try await instance.task.value
        }
        #expect(job.periods.all == [january(5, 2), january(6, 2)])
        #expect(job.starts.all == [due(5), due(6)])
        #expect(await job.lines(containing: "period") == [])
    }

    @Test(arguments: [-1.0, 1]) func periodRunsAtTheEndOfItsDelayOrWhenAnInstanceStarts(offset: Double) async throws {
        try await job.run(until: january(6, 2) + 1, options())
        job.clock.now = due(6) + offset
        try await job.run(until: january(6, 4), options())
        #expect(job.starts.all == [due(5), due(6) + max(0, offset)])
        #expect(await job.lines(containing: "missed") == [])
    }

    @Test(arguments: [false, true]) func periodRunsIfADeploymentDuringItsDelayChangesTheJob(changesSchedule: Bool)
        async throws
    {
        try await job.run(until: january(5, 2) + 5, options())
        try await job.run(
            until: january(5, 4), on: changesSchedule ? .cron("0 2 * * *", in: .gmt) : JobFixture.nightly,
            changesSchedule ? options() : .init())
        #expect(job.starts.all == [changesSchedule ? due(5) : january(5, 2) + 5])
        #expect(await job.lines(containing: "missed") == [])
    }

    @Test func latenessCountsFromTheAnnouncedDelayIfADeploymentRemovesTheJitter() async throws {
        var plain = ScheduledJob.Options()
        plain.maximumLateness = .seconds(1)
        try await job.run(until: due(5) - 1, options(plain))
        try await job.run(until: january(5, 4), plain)
        #expect(job.starts.all == [due(5) - 1])
    }

    @Test func scheduleThatTakesOverDuringTheDelayHasNoEarlierPeriods() {
        let timeline = JobTimeline(schedule: .every(.milliseconds(10)))
        for (since, expected) in [(nil, 130), (132, 132)] as [(Int64?, Int64)] {
            let stored = JobTimetable(schedule: "other", next: 100, since: since, delay: 50)
            let timetable = TimetablePolicy(timeline, startingAt: .max).timetable(
                at: timeline.position(at: 135), replacing: stored, record: nil)
            #expect(timetable.since == expected)
        }
    }

    /// Version 1.0.0 does not run a period that is scheduled before the start of its schedule.
    @Test func newScheduleStartsBeforeItsWaitingPeriod() async throws {
        try await job.run(until: january(5, 2, 1), options())
        try await job.operate(on: .cron("0 2,14 * * *", in: .gmt), options()) { control in
            let since = try #require(try await control.store.read(JobControlRecord.self).value?.timetable?.since)
            #expect(since <= january(5, 2).milliseconds)
        }
    }

    @Test func addedJitterDoesNotMakeUpAPeriodFromBeforeTheSchedule() async throws {
        let plain = ScheduledJob.Options(makesUpMissedPeriod: true)
        try await job.run(until: january(5, 2, 1), on: .daily(hour: 1, in: .gmt), plain)
        try await job.run(until: january(5, 15), plain)
        try await job.run(until: january(5, 16), options(plain))
        #expect(job.periods.all == [january(5, 1)])
    }

    @Test func periodThatAnAddedJitterAnnouncesRunsAfterARestart() async throws {
        try await job.run(until: january(5, 2, 1), on: .daily(hour: 1, in: .gmt))
        try await job.run(until: january(5, 2, 10))
        try await job.run(until: january(5, 2, 20), options())
        #expect(try await status().nextScheduledTime == january(5, 2))
        job.clock.now = january(5, 3)
        try await job.run(until: january(5, 4), options())
        #expect(job.periods.all == [january(5, 1), january(5, 2)])
    }

    @Test func periodThatARequestedRunPassesOverIsReported() async throws {
        try await job.run(until: january(5, 4), options())
        try await job.ensemble.with { try await $0.jobControl(job.path).requestRun() }
        job.clock.now = january(7, 2, 1)
        try await job.run(until: january(7, 4), options())
        #expect(job.periods.all == [january(5, 2), january(7, 2)])
        #expect(await job.lines(containing: "missed").map { $0.contains("2027-01-06") } == [true])
    }

    @Test func instanceThatIsBeingReplacedDoesNotLeaveItsDelayBehind() async throws {
        let old = try await job.start(options())
        try await job.clock.advance(to: january(5, 12))
        let new = try await job.start()
        for minute in 1...2 { try await job.clock.advance(to: january(5, 12, minute), instances: 2) }
        #expect(try await status().nextDelay == nil)
        for instance in [old, new] { try await instance.stop() }
    }

    @Test func periodThatWasCompletedEarlyDoesNotRunAgainAfterARemoval() async throws {
        try await job.operate(options()) { control in
            try await job.clock.advance(to: january(5, 2) + 1)
            try await control.requestRun()
            try await job.clock.advance(to: january(5, 2) + 2)
            try await control.remove()
            try await job.clock.advance(to: january(5, 4))
            #expect(try await control.status() == nil)
        }
        #expect(job.periods.all == [january(5, 2)])
    }

    @Test(arguments: [false, true]) func removalDoesNotReportACompletedPeriodAsMissed(hasJitter: Bool) async throws {
        try await job.operate(hasJitter ? options() : .init()) { control in
            try await job.clock.advance(to: january(6, 2) + 1)
            try await control.remove()
            try await job.clock.advance(to: january(7, 4))
        }
        #expect(job.periods.all == [january(5, 2), january(6, 2), january(7, 2)])
        #expect(await job.lines(containing: "missed") == [])
    }

    @Test func instanceWithoutTheOptionRunsThePeriodEarlierAndOnce() async throws {
        let instances = [try await job.start(options()), try await job.start()]
        try await job.clock.advance(to: january(6, 4), instances: 2)
        #expect(try await status().nextScheduledTime == january(7, 2))
        try await instances[1].stop()
        try await job.clock.advance(to: january(7, 2))
        #expect(try await status().nextDelay == Self.delay)
        try await instances[0].stop()
        #expect(job.starts.all == [january(5, 2), january(6, 2)])
        #expect(await job.lines(containing: "schedule") == [])
    }

    @Test func retryDoesNotWaitAgainAndLatenessCountsFromTheDelayedStart() async throws {
        var options = options(.init(maximumAttempts: 9))
        options.maximumLateness = .seconds(15)
        try await job.run(until: january(5, 4), options) { _ in throw JobFixture.Failure() }
        #expect(job.starts.all == [due(5), due(5) + 10])
        #expect(await job.lines(containing: "maximumLateness").count == 1)
    }

    @Test func requestedRunDoesNotWaitAndCompletesThePeriod() async throws {
        try await job.operate(options()) { control in
            try await job.clock.advance(to: january(5, 2) + 1)
            try await control.requestRun()
            try await job.clock.advance(to: january(5, 4))
        }
        #expect(job.starts.all == [january(5, 2) + 1])
    }

    @Test(arguments: [-1.0, 1]) func pauseSkipsThePeriodOnlyIfItOutlastsTheDelay(offset: Double) async throws {
        try await job.operate(options()) { control in
            try await control.pause(reason: "")
            try await job.clock.advance(to: due(5) + offset)
            try await control.resume()
            try await job.clock.advance(to: january(5, 4))
        }
        #expect(job.starts.all == (offset < 0 ? [due(5)] : []))
        #expect(await job.lines(containing: "skipped").count == (offset < 0 ? 0 : 1))
        #expect(await job.lines(containing: "missed") == [])
    }

    @Test func delayIsPublishedAgainAfterAnEarlierVersionHasDroppedIt() async throws {
        try await job.operate(options()) { control in
            try await job.clock.advance(to: due(5) - 1)
            let stored = try await control.store.read(JobControlRecord.self)
            var record = try #require(stored.value)
            #expect(record.timetable?.due == due(5).milliseconds)
            record.timetable?.delay = nil
            #expect(try await control.store.replace(stored, with: record, acl: nil))
            try await job.clock.advance(to: due(5) - 1)
            #expect(try await control.store.read(JobControlRecord.self).value == stored.value)
        }
    }

    @Test func jobWithoutTheOptionStoresNoDelay() async throws {
        try await job.run(until: january(5, 4))
        let data = try await job.ensemble.with { try await $0.get(job.path.appending("schedule-control")).data }
        #expect(!String(decoding: data, as: UTF8.self).contains("delay"))
    }

    @Test func negativeJitterIsRejected() async throws {
        var options = ScheduledJob.Options()
        options.maximumJitter = .seconds(-1)
        try await job.ensemble.with { client in
            let error = #expect(throws: ZooKeeperError.self) {
                try client.schedule("/job", every: .seconds(1), options: options)
            }
            #expect(error?.detail.contains("maximumJitter must not be negative") == true)
        }
    }
}
