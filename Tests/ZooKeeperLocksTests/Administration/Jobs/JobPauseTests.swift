import Foundation
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

@Suite(.lightweight) struct JobPauseTests {
    private let job = JobFixture(at: january(5, 1))
    private let timeline = JobTimeline(schedule: .every(.milliseconds(10)))

    /// Returns operations that record the times of the manual clock.
    private func control(_ client: ZooKeeperClient) throws -> JobControl {
        try client.schedule(job.path, on: JobFixture.nightly, options: .init(clock: job.clock)).control
    }

    @Test(arguments: [1, 2]) func periodThatARunDelaysStartsOnlyIfItBeganAfterTheResumption(hour: Int) async throws {
        let mayEnd = Promise<Void>()
        let work: @Sendable (Int) async -> Void = { _ in await mayEnd.value() }
        try await job.operate(work: work) {
            let control = try control($0.client)
            try await control.pause(reason: "")
            try await control.requestRun()
            try await waitUntil { job.periods.all.count == 1 }
            job.clock.now = january(5, hour, 30)
            try await control.resume()
            job.clock.now = january(5, 3)
            mayEnd.resolve(())
            try await job.clock.advance(to: january(5, 4))
        }
        #expect(job.periods.all.contains(january(5, 2)) == (hour == 1))
        #expect(await job.lines(containing: "missed") == [])
    }

    @Test(arguments: [nil, 55] as [Int64?]) func newInstanceCountsOnlyPeriodsOutsideThePauseAsMissed(end: Int64?) {
        var control = JobControlRecord()
        control.timetable = JobTimetable(schedule: "", next: 10)
        for time: Int64 in [25, 45] { control.beginPause(.init(owner: .current(label: nil), reason: ""), at: time) }
        if let end { control.endPause(at: end) }
        var policy = JobPolicy(timeline, options: .init(), startingAt: 75)
        _ = policy.decide(.init(position: timeline.position(at: 75), control: control))
        var counts: [JobNotice.SkipReason: Int] = [:]
        for case .skipped(_, let count, let reason) in policy.takeNotices() { counts[reason, default: 0] += count }
        #expect(counts == (end == nil ? [.missed: 2, .paused: 5] : [.missed: 3, .paused: 3]))
    }

    @Test(arguments: [false, true]) func periodThatWasDueBeforeAPauseRunsAfterIt(restartsTwice: Bool) async throws {
        try await job.run(until: january(5, 1, 1))
        job.clock.now = january(5, 3)
        try await job.ensemble.with { client in
            try await control(client).pause(reason: "deployment")
            if restartsTwice { try await job.run(until: january(5, 3, 1)) }
            try await job.operate { _ in
                #expect(job.periods.all == [])
                try await control(client).resume()
                try await waitUntil(within: .seconds(30)) { job.periods.all == [january(5, 2)] }
            }
        }
        #expect(await job.lines(containing: "skipped a period") == [])
    }

    /// A period runs if it was not due during a pause, and an instance is running at some time of it outside a pause.
    @Test(arguments: RandomSeeds.of("PAUSE", count: TestSelection.size(40, quick: 3)))
    func restartsAndPausesNeitherRepeatNorDropAPeriod(seed: UInt64) async throws {
        var random = SeededGenerator(seed: seed)
        let hourly = JobSchedule.every(.seconds(3600))
        var expected: [Date] = []
        var awaited: Date?
        var isPaused = false
        job.clock.now += 1
        var instance: JobFixture.Instance? = try await job.start(on: hourly)
        try await job.clock.advance(to: job.clock.now)
        try await job.ensemble.with { client in
            for _ in 0..<80 {
                let (start, end) = (job.clock.now, job.clock.now + 60 * Double(Int.random(in: 6..<40, using: &random)))
                let latest = Date(timeIntervalSince1970: (end.timeIntervalSince1970 / 3600).rounded(.down) * 3600)
                if latest > start { awaited = isPaused ? nil : latest }
                if instance == nil { job.clock.now = end } else { try await job.clock.advance(to: end) }
                if instance != nil, !isPaused, let period = awaited.take() { expected.append(period) }
                if Bool.random(using: &random) {
                    isPaused.toggle()
                    try await isPaused ? control(client).pause(reason: "") : control(client).resume()
                } else if let running = instance.take() {
                    try await running.stop()
                } else {
                    instance = try await job.start(on: hourly)
                    try await job.clock.advance(to: end)
                }
                if instance != nil, !isPaused, let period = awaited.take() {
                    expected.append(period)
                    try await waitUntil(within: .seconds(30)) {
                        let run = try await client.lastRun(ofJobAt: job.path)
                        return run?.scheduledTime == period && run?.outcome == .succeeded
                    }
                }
                try #require(job.periods.all == expected, "PAUSE_SEED=\(seed)")
            }
        }
        try await instance?.stop()
    }

    @Test func pausedJobWithShortPeriodsRarelyWritesItsControlZnode() async throws {
        try await job.operate(on: .every(.seconds(1))) { control in
            let start = job.clock.now
            try await control.pause(reason: "")
            let before = try #require(try await control.store.read(JobControlRecord.self).version)
            try await job.clock.advance(to: start + 25)
            #expect(try await control.store.read(JobControlRecord.self).version == before + 2)
        }
    }

    @Test func pauseThatKeepsConflictingQueuesForTheLockAndLeavesIt() async throws {
        try await InterceptedEnsemble().with { client, interceptor in
            let (control, entries) = (try control(client), TestSupport.Counter())
            try await control.store.replace(Stored(), with: JobControlRecord(), acl: [.open])
            interceptor.setRule { request in
                if entries.add(request.entryCount) == 0, case .set = request { .reject(.badVersion) } else { .forward }
            }
            try await control.pause(reason: "")
            #expect(try await control.status()?.pause != nil)
            try await waitUntil { try await client.children(job.path) == [JobControlRecord.nodeName] }
        }
    }

    @Test func periodRunsIfTheJobWasResumedDuringASlowRead() {
        var control = JobControlRecord()
        control.beginPause(.init(owner: .current(label: nil), reason: ""), at: 2)
        var policy = JobPolicy(timeline, options: .init(), startingAt: 1)
        policy.beginRead(at: 7)
        _ = policy.decide(.init(position: timeline.position(at: 11), control: control))
        control.endPause(at: 8)
        #expect(
            policy.decide(.init(position: timeline.position(at: 12), control: control))
                == .run(JobPeriod(start: 10, end: 20)))
    }

    @Test func endlessConflictsEndAtTheRequestTimeout() async throws {
        var configuration = MemoryEnsemble.testConfiguration
        configuration.requestTimeout = .milliseconds(100)
        try await InterceptedEnsemble().with(configuration) { client, _ in
            let start = ContinuousClock.now
            defer { #expect(.now - start >= .milliseconds(100)) }
            await expect(.requestTimedOut) {
                try await control(client).repeating("pause") {
                    await Task.yield()
                    return false
                }
            }
        }
    }
}
