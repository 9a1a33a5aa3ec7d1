import Foundation
import Logging
import TestSupport
import Testing
import ZooKeeper

import ZooKeeperTestKit

@testable import ZooKeeperLocks

#if ServiceLifecycleSupport
import ServiceLifecycle
#endif

/// What happens to a job when its instances are replaced, its schedule changes or its clock is corrected.
@Suite(.lightweight) struct JobDeploymentTests {
    private let makesUp = ScheduledJob.Options(makesUpMissedPeriod: true)

    @Test func jobRunsAfterAClockThatWasAheadIsCorrected() async throws {
        let job = JobFixture(at: january(20, 12))
        let instance = try await job.start()
        try await job.clock.advance(to: january(20, 12))
        job.clock.now = january(5, 12)
        try await job.clock.advance(to: january(7, 12))
        try await instance.stop()
        #expect(job.periods.all == [january(6, 2), january(7, 2)])
    }

    @Test func clockThatIsSetForwardsBeforeTheFirstReadMissesNoPeriod() {
        let timeline = JobTimeline(schedule: .every(.milliseconds(10)))
        var policy = JobPolicy(timeline, options: .init(), startingAt: 0)
        var timetables = TimetablePolicy(timeline, startingAt: 0)
        policy.correctClock(by: 5005)
        timetables.correctClock(by: 5005)
        let position = timeline.position(at: 5006)
        _ = policy.decide(.init(position: position))
        #expect(policy.takeNotices().isEmpty)
        let previous = JobTimetable(schedule: "another", next: 6000)
        #expect(timetables.timetable(at: position, replacing: previous, record: nil).since == 5005)
    }

    @Test func movedScheduleIsNotMadeUpEvenAfterARestart() async throws {
        let job = JobFixture(at: january(5, 1))
        try await job.run(until: january(5, 15), on: .daily(hour: 1, in: .gmt), makesUp)
        try await job.run(until: january(6, 1, 30), makesUp)
        try await job.run(until: january(6, 3), makesUp)
        #expect(job.starts.all == [january(5, 1), january(6, 2)])
        #expect(await job.lines(containing: "missed") == [])
    }

    @Test func movedScheduleIsMadeUpIfThePreviousScheduleMissedARun() async throws {
        let job = JobFixture(at: january(5, 1))
        try await job.run(until: january(5, 15), on: .daily(hour: 1, in: .gmt), makesUp)
        job.clock.now = january(6, 15)
        try await job.run(until: january(6, 16), makesUp)
        #expect(job.periods.all == [january(5, 1), january(6, 2)])
    }

    @Test func instancesWithDifferentSchedulesBothLogAWarning() async throws {
        let job = JobFixture(at: january(5, 15))
        let old = try await job.start(on: .daily(hour: 1, in: .gmt))
        try await job.clock.advance(to: january(5, 16))
        let new = try await job.start()
        try await job.clock.advance(to: january(7, 3), instances: 2)
        for instance in [old, new] { try await instance.stop() }
        let warnings = await job.lines(containing: "different schedules")
        for time in ["01:00", "02:00"] {
            #expect(warnings.contains { $0.contains("this instance uses 'daily at \(time) in GMT'") }, "\(warnings)")
        }
    }

    @Test(arguments: [false, true]) func cancelledAttemptsDoNotCount(cancelsClient: Bool) async throws {
        let job = JobFixture(at: january(5, 2))
        let options = ScheduledJob.Options(maximumAttempts: 2, retryDelay: .zero)
        for deployment in 1...2 {
            let instance = try await job.start(options) { _ in try await Task.sleep(for: .seconds(3600)) }
            try await waitUntil { job.periods.all.count == deployment }
            if cancelsClient { await instance.client.stopHoldersAndClose() }
            try await instance.stop()
        }
        try await job.run(until: january(5, 3), options) { _ in throw JobFixture.Failure() }
        #expect(job.periods.all.count == 4)
        #expect(try await job.lastRun()?.attempt == 4)
    }

    @Test func maximumHoldFollowsTheJobClock() async throws {
        let job = JobFixture(at: january(5, 2))
        let instance = try await job.start(.init(maximumAttempts: 1, maximumHold: .seconds(7200))) { _ in
            try await Task.sleep(for: .seconds(86_400))
        }
        try await waitUntil { job.periods.all.count == 1 }
        job.clock.now = january(5, 4)
        try await within(.seconds(60)) { try await job.clock.advance(to: january(5, 5)) }
        try await instance.stop()
        let run = try #require(try await job.lastRun())
        #expect(run.outcome == .failed && run.duration == .seconds(7200), "\(run)")
    }

    #if ServiceLifecycleSupport
    @Test func serviceOfAFinishedScheduleStaysIdleUntilItsGroupShutsDown() async throws {
        let (client, clock) = (try await MemoryEnsemble().connect(), ManualJobClock(now: january(5, 12)))
        let job = try client.schedule("/job", on: .dates { _ in [january(5, 2)] }, options: .init(clock: clock))
        let group = ServiceGroup(services: [client, job.service { _, _ in }], logger: Logger(label: "test"))
        try await withThrowingTaskGroup { tasks in
            tasks.addTask { try await group.run() }
            tasks.addTask {
                try await clock.advance(to: january(9, 12))
                await group.triggerGracefulShutdown()
            }
            for try await _ in tasks {}
        }
    }
    #endif
}
