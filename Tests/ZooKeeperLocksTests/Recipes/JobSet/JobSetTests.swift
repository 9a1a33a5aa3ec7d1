import Foundation
import Logging
import TestSupport
import Testing
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperLocks

#if ServiceLifecycleSupport
import ServiceLifecycle
#endif

@Suite(.lightweight) struct JobSetTests {
    private typealias Run = JobSetFleet.Run

    private let fleet = JobSetFleet()
    private let hourly = JobSetFleet.hourly

    @Test func eachKeyIsAnOrdinaryJobThatOperatorsCanControl() async throws {
        let instance = try await fleet.start(["a/é": hourly, "b": hourly, "c": .onRequest])
        try await fleet.clock.advance(to: january(5, 1))
        try await fleet.ensemble.with { client in
            try await client.jobControl("/reports/b").pause(reason: "")
            let run = try await client.jobControl("/reports/c").run(startTimeout: .seconds(600))
            #expect(run?.outcome == .succeeded)
        }
        try await fleet.clock.advance(to: january(5, 2))
        try await instance.stop()
        let first = ["a/é", "b", "c"].map { Run($0, january(5, 1)) }
        #expect(Set(fleet.starts.all) == Set(first + [Run("a/é", january(5, 2))]))
        #expect(try await fleet.status(of: "a/é")?.runs.count == 2)
    }

    @Test func bodyFindsTheLastSuccessAfterSkippedAndFailedPeriods() async throws {
        let client = try await fleet.ensemble.connect()
        let set = try client.jobSet("/reports", options: .init(maximumAttempts: 1, clock: fleet.clock))
        try set.setSchedules(["a": hourly])
        let lastSuccesses = Recorder<Date?>()
        let instance = Task {
            try await set.run { _, time, lease in
                lastSuccesses.append(try await client.lastRun(ofJobAt: lease.path)?.lastSuccess)
                if time == january(5, 2) { throw JobFixture.Failure() }
            }
        }
        try await fleet.clock.advance(to: january(5, 2))
        fleet.clock.now = january(5, 5)
        try await fleet.clock.advance(to: january(5, 6))
        try await JobSetFleet.Instance(set: set, task: instance).stop()
        #expect(lastSuccesses.all == [nil, january(5, 1), january(5, 1), january(5, 5)])
    }

    // MARK: The limit

    @Test func waitingJobsHoldNoLockAndStartInTheOrderOfTheirDueTimes() async throws {
        let schedules = Dictionary(uniqueKeysWithValues: (31...50).map { ("\($0)", JobSetFleet.hourly(at: $0)) })
        let instance = try await fleet.start(schedules, limit: 1) { [clock = fleet.clock] _ in
            try await clock.sleep(until: january(5, 1))
        }
        try await fleet.clock.advance(to: january(5, 0, 59))
        #expect(try await instance.set.client.locks(under: "/reports").map(\.path.string) == ["/reports/31"])
        try await fleet.clock.advance(to: january(5, 1))
        try await instance.stop()
        #expect(fleet.completions.all.map(\.key) == (31...50).map(String.init))
    }

    @Test func instancesDoNotSpendTheirRoomOnEachOthersRuns() async throws {
        let schedules = Dictionary(uniqueKeysWithValues: (0..<7).map { ("\($0)", hourly) })
        let work: @Sendable (Run) async throws -> Void = { [clock = fleet.clock] _ in
            try await clock.sleep(until: january(5, 1, 10))
        }
        let instances = [
            try await fleet.start(schedules, limit: 3, .init(), work),
            try await fleet.start(schedules, limit: 3, .init(), work),
        ]
        try await fleet.clock.advance(to: january(5, 1, 5), instances: 2)
        #expect(fleet.starts.all.count == 6)
        try await fleet.clock.advance(to: january(5, 1, 30), instances: 2)
        for instance in instances { try await instance.stop() }
        #expect(fleet.starts.all.map(\.key).sorted() == schedules.keys.sorted())
        #expect(await fleet.problems == [])
    }

    @Test(.toleratesSchedulingDelay(upTo: .milliseconds(100)))
    func outageDoesNotMakeAnInstanceSpendItsRoomOnAnotherInstancesRun() async throws {
        let (ensemble, fleet) = (InterceptedEnsemble(), JobSetFleet())
        var configuration = MemoryEnsemble.testConfiguration
        configuration.requestTimeout = .milliseconds(500)
        try await ensemble.with { other, _ in
            try await ensemble.with(configuration) { client, interceptor in
                let set = try client.jobSet("/reports", maximumConcurrentRuns: 1, options: .init(clock: fleet.clock))
                try set.setSchedules(["long": hourly, "short": JobSetFleet.hourly(at: 10)])
                let instance = Task { try await set.run { key, time, _ in fleet.starts.append(Run(key, time)) } }
                defer { instance.cancel() }
                try await fleet.clock.advance(to: fleet.clock.now)
                try await other.lock("/reports/long").withLock { _ in
                    interceptor.setRule { "\($0)".contains("/reports/long/_c_") ? .pause : .forward }
                    fleet.clock.now = january(5, 1)
                    try await waitUntil { !interceptor.held.isEmpty }
                    // The outage outlasts the time limit of an ordinary try.
                    try await Task.sleep(for: configuration.requestTimeout * 2)
                    interceptor.resume()
                    fleet.clock.now = january(5, 1, 10)
                    try await waitUntil(within: .seconds(20)) { fleet.starts.all == [Run("short", january(5, 1, 10))] }
                }
                try await waitUntil { fleet.starts.all.last == Run("long", january(5, 1)) }
            }
        }
    }

    @Test func dueJobWaitsForRoomInAFullSession() async throws {
        var configuration = MemoryEnsemble.testConfiguration.logging(to: fleet.log)
        configuration.maximumEphemeralBytes = 65_536
        try await fleet.ensemble.with(configuration) { client in
            let set = try client.jobSet("/reports", options: .init(clock: fleet.clock))
            try set.setSchedules([String(repeating: "a", count: 1000): hourly])
            let instance = Task { try await set.run { key, time, _ in fleet.starts.append(Run(key, time)) } }
            defer { instance.cancel() }
            try await fleet.clock.advance(to: fleet.clock.now)
            var leases: [Lease] = []
            while let lease = try? await client.lock("/other/\(leases.count)").tryAcquire() { leases.append(lease) }
            fleet.clock.now = january(5, 1)
            let services = try #require(client.currentSession).services
            try await waitUntil { services.queuedCallCount == 1 || fleet.log.all.contains { $0.hasPrefix("error") } }
            for lease in leases { await lease.release() }
            try #require(fleet.log.all.filter { $0.hasPrefix("error") } == [])
            try await waitUntil { fleet.starts.all.map(\.time) == [january(5, 1)] }
        }
    }

    @Test func periodThatEndsWithoutRoomIsReportedWhileTheSetIsStillFull() async throws {
        let instance = try await fleet.start(
            ["long": .daily(hour: 0, minute: 45, in: .gmt), "short": hourly], limit: 1
        ) {
            [clock = fleet.clock] _ in try await clock.sleep(until: january(5, 3, 30))
        }
        try await fleet.clock.advance(to: january(5, 3, 15))
        #expect(await fleet.lines(containing: "missed a period").count == 2)
        #expect(await fleet.problems.count == 2)
        try await fleet.clock.advance(to: january(5, 3, 45))
        try await instance.stop()
        #expect(fleet.completions.all == [Run("long", january(5, 0, 45)), Run("short", january(5, 3))])
    }

    @Test func runOfAnInstanceWhoseSessionHasEndedIsRepeated() async throws {
        let first = try await fleet.start(["a": hourly]) { [clock = fleet.clock] _ in
            try await clock.sleep(until: january(6, 0))
        }
        try await fleet.clock.advance(to: january(5, 1, 5))
        let second = try await fleet.start(["a": hourly])
        try await fleet.clock.advance(to: january(5, 1, 10), instances: 2)
        try first.set.setSchedules([:])
        try second.set.setSchedules(["a": JobSetFleet.hourly(at: 40)])
        try await fleet.clock.advance(to: january(5, 1, 15), instances: 2)
        try await fleet.ensemble.expireSession(of: first.set.client)
        try await waitUntil { fleet.completions.all == [Run("a", january(5, 1))] }
        for instance in [first, second] { try await instance.stop() }
    }

    // MARK: Changes

    @Test(arguments: [
        ("", JobSchedule.onRequest, "a key must have"), ("acme", .cron("61 * * * *", in: .gmt), "minute"),
    ])
    func invalidEntryIsNamedAndChangesNothing(key: String, schedule: JobSchedule, cause: String) async throws {
        let instance = try await fleet.start(["a": hourly])
        let error = #expect(throws: ZooKeeperError.self) {
            try instance.set.setSchedules(["b": hourly, key: schedule])
        }
        #expect(error?.description.contains("the key '\(key)'") == true)
        #expect(error?.description.contains(cause) == true)
        try await fleet.clock.advance(to: january(5, 1))
        try await instance.stop()
        #expect(fleet.starts.all == [Run("a", january(5, 1))])
    }

    @Test func changeLetsRunningAndDuePeriodsFinishButRemovalDropsAWaitingOne() async throws {
        let schedules = ["running": 40, "changed": 41, "removed": 42].mapValues(JobSetFleet.hourly(at:))
        let instance = try await fleet.start(schedules, limit: 1) { [clock = fleet.clock] _ in
            try await clock.sleep(until: january(5, 1))
        }
        try await fleet.clock.advance(to: january(5, 0, 50))
        try instance.set.setSchedules(["changed": JobSetFleet.hourly(at: 10)])
        try await fleet.clock.advance(to: january(5, 2))
        try await instance.stop()
        #expect(
            fleet.completions.all == [
                Run("running", january(5, 0, 40)), Run("changed", january(5, 0, 41)), Run("changed", january(5, 1, 10)),
            ])
        #expect(await fleet.problems == [])
    }

    /// The run for 2:00 lasts until 7:00, and the schedule changes at 3:00 and 5:00.
    @Test(arguments: [
        ([[2, 4], [10], [11]], [2, 11]), ([[2], [4], [10]], [2, 4, 10]), ([[2], [6], [10]], [2, 10]),
    ])
    func eachOfTwoChangesDuringARunAppliesUntilTheNext(hours: [[Int]], runs: [Int]) async throws {
        let schedules = hours.map { hours in ["a": JobSchedule.dates { _ in hours.map { january(5, $0) } }] }
        let instance = try await fleet.start(schedules[0]) { [clock = fleet.clock] _ in
            try await clock.sleep(until: january(5, 7))
        }
        for (hour, schedule) in zip([3, 5], schedules.dropFirst()) {
            try await fleet.clock.advance(to: january(5, hour))
            try instance.set.setSchedules(schedule)
        }
        try await fleet.clock.advance(to: january(5, 12))
        try await instance.stop()
        #expect(fleet.starts.all == runs.map { Run("a", january(5, $0)) })
    }

    /// The run for 1:00 lasts until 6:30, so the periods that begin before the change are missed.
    @Test(arguments: [(1, 0), (3, 2)], [nil, Duration.seconds(60)])
    func periodsAfterAChangeAreNotReportedForTheOldSchedule(change: (hour: Int, missed: Int), lateness: Duration?)
        async throws
    {
        let instance = try await fleet.start(["a": hourly], .init(maximumLateness: lateness)) {
            [clock = fleet.clock] _ in
            try await clock.sleep(until: january(5, 6, 30))
        }
        try await fleet.clock.advance(to: january(5, change.hour, 10))
        try instance.set.setSchedules(["a": .daily(hour: 8, in: .gmt)])
        try await fleet.clock.advance(to: january(5, 9))
        try await instance.stop()
        #expect(fleet.starts.all == [1, 8].map { Run("a", january(5, $0)) })
        let problems = await fleet.problems
        #expect(problems.count == min(change.missed, 1), "\(problems)")
        #expect(problems.allSatisfy { $0.contains("periods\": \(change.missed)") }, "\(problems)")
    }

    /// The run for 1:00 lasts until 6:30. The periods from 2:00 to 5:00 are missed, and that of 6:00 may be too late,
    /// but none counts while the key is removed.
    @Test(arguments: [(2, 2), (1, 5), (3, 4), (3, 6)], [nil, Duration.seconds(60)])
    func keyThatReturnsDuringARunReportsItsOwnPeriodsOnce(hours: (removal: Int, return: Int), lateness: Duration?)
        async throws
    {
        let instance = try await fleet.start(["a": hourly], .init(maximumLateness: lateness)) {
            [clock = fleet.clock] _ in
            try await clock.sleep(until: january(5, 6, 30))
        }
        try await fleet.clock.advance(to: january(5, hours.removal, 10))
        try instance.set.setSchedules([:])
        try await fleet.clock.advance(to: january(5, hours.return, 20))
        try instance.set.setSchedules(["a": hourly])
        try await fleet.clock.advance(to: january(5, 7))
        try await instance.stop()
        let runs = lateness == nil ? [1, 6, 7] : [1, 7]
        #expect(fleet.starts.all == runs.map { Run("a", january(5, $0)) })
        let problems = await fleet.problems
        let counts = problems.compactMap { $0.firstMatch(of: /periods": (\d+)/).flatMap { Int($0.1) } }
        let skipped = (2...6).filter { !runs.contains($0) && ($0 <= hours.removal || $0 > hours.return) }
        #expect(counts.reduce(0, +) == skipped.count, "\(problems)")
    }

    @Test func keyThatIsRemovedWhileItsLockIsRequestedDoesNotRun() async throws {
        try await InterceptedEnsemble().with { client, interceptor in
            let set = try client.jobSet("/reports", options: .init(clock: fleet.clock))
            try set.setSchedules(["a": hourly])
            let instance = Task { try await set.run { key, time, _ in fleet.starts.append(Run(key, time)) } }
            try await fleet.clock.advance(to: fleet.clock.now)
            interceptor.setRule { "\($0)".contains("/reports/a/_c_") ? .pause : .forward }
            fleet.clock.now = january(5, 1)
            try await waitUntil { !interceptor.held.isEmpty }
            try set.setSchedules([:])
            interceptor.resume()
            try await fleet.clock.advance(to: january(5, 2))
            instance.cancel()
            try await instance.value
        }
        #expect(fleet.starts.all == [])
    }

    @Test func replacedScheduleGetsNoPeriodThatBeginsWhileItsLockIsRequested() async throws {
        try await InterceptedEnsemble().with { client, interceptor in
            let set = try client.jobSet("/reports", options: .init(clock: fleet.clock))
            try set.setSchedules(["a": hourly])
            let instance = Task { try await set.run { key, time, _ in fleet.starts.append(Run(key, time)) } }
            try await fleet.clock.advance(to: fleet.clock.now)
            interceptor.setRule { "\($0)".contains("/reports/a/_c_") ? .pause : .forward }
            fleet.clock.now = january(5, 1)
            try await waitUntil { !interceptor.held.isEmpty }
            try set.setSchedules(["a": .daily(hour: 6, in: .gmt)])
            fleet.clock.now = january(5, 3, 10)
            interceptor.resume()
            try await fleet.clock.advance(to: january(5, 7))
            instance.cancel()
            try await instance.value
        }
        #expect(fleet.starts.all == [Run("a", january(5, 6))])
    }

    @Test func addedDateShortensTheJitterOfThePeriodBeforeIt() async throws {
        let dates = [january(5, 10), january(5, 10, 0, 10)]
        let instance = try await fleet.start(["a": .dates { _ in [dates[0]] }], .init(maximumJitter: .seconds(3600)))
        try await fleet.clock.advance(to: january(5, 9))
        try instance.set.setSchedules(["a": .dates { _ in dates }])
        // `advance` would wake the instance, which the real clock does not.
        fleet.clock.now = january(5, 10, 0, 6)
        try await waitUntil { !fleet.starts.all.isEmpty }
        try await fleet.clock.advance(to: january(5, 12))
        try await instance.stop()
        #expect(fleet.starts.all == dates.map { Run("a", $0) })
    }

    @Test func changeLetsAPeriodThatWaitsForItsJitterRun() async throws {
        let instance = try await fleet.start(["a": hourly], .init(maximumJitter: .seconds(600)))
        try await fleet.clock.advance(to: january(5, 1, 0, 1))
        try #require(fleet.starts.all.isEmpty)
        try instance.set.setSchedules(["a": JobSetFleet.hourly(at: 30)])
        try await fleet.clock.advance(to: january(5, 2, 20))
        try await instance.stop()
        #expect(fleet.starts.all == [Run("a", january(5, 1)), Run("a", january(5, 1, 30))])
        #expect(await fleet.problems == [])
    }

    @Test func keyThatIsAddedAgainDoesNotRepeatItsPeriod() async throws {
        let instance = try await fleet.start(["a": hourly], .init(makesUpMissedPeriod: true))
        for schedules in [[:], ["a": hourly], ["a": .cron("0 * * * *", in: .gmt)]] {
            try await fleet.clock.advance(to: fleet.clock.now + 60)
            try instance.set.setSchedules(schedules)
        }
        try await fleet.clock.advance(to: january(5, 0, 59))
        try await instance.stop()
        #expect(fleet.starts.all == [Run("a", january(5, 0))])
    }

    @Test func periodsThatEndBeforeAKeysFirstCheckAreReported() async throws {
        let instance = try await fleet.start([:])
        try await fleet.clock.advance(to: fleet.clock.now)
        try await fleet.ensemble.disconnect(instance.set.client)
        try instance.set.setSchedules(["a": hourly])
        fleet.clock.now = january(5, 3, 30)
        try await fleet.ensemble.reconnect(instance.set.client)
        try await fleet.clock.advance(to: fleet.clock.now)
        try await instance.stop()
        #expect(fleet.starts.all == [Run("a", january(5, 3))])
        #expect(await fleet.lines(containing: "missed a period").map { $0.contains(#"periods": 2"#) } == [true])
    }

    @Test func periodsOfANewScheduleThatEndDuringTheOldOnesRunAreReported() async throws {
        let instance = try await fleet.start(["a": .daily(hour: 1, in: .gmt)]) { [clock = fleet.clock] _ in
            try await clock.sleep(until: january(5, 4, 30))
        }
        try await fleet.clock.advance(to: january(5, 1, 30))
        try instance.set.setSchedules(["a": hourly])
        try await fleet.clock.advance(to: january(5, 4, 45))
        try await instance.stop()
        #expect(fleet.starts.all == [Run("a", january(5, 1)), Run("a", january(5, 4))])
        #expect(await fleet.lines(containing: "missed a period").map { $0.contains(#"periods": 2"#) } == [true])
    }

    @Test func reloadingTheSameDatesDropsNoPeriodAndRepeatsNoReport() async throws {
        func schedules(_ hours: Int...) -> [String: JobSchedule] {
            ["a": .dates { _ in hours.map { january(5, $0) } }, "paused": .dates { _ in [january(9, 0)] }]
        }
        let instance = try await fleet.start(schedules(1)) { [clock = fleet.clock] _ in
            try await clock.sleep(until: january(5, 3))
        }
        try await fleet.clock.advance(to: january(5, 1, 10))
        try await instance.set.client.jobControl("/reports/paused").pause(reason: "")
        for time in [january(5, 1, 30), january(5, 2, 30), january(5, 3, 30)] {
            try await fleet.clock.advance(to: time)
            try instance.set.setSchedules(schedules(1, 2, 4, time > january(5, 3) ? 6 : 5))
        }
        try await fleet.clock.advance(to: january(5, 7))
        try await instance.stop()
        #expect(fleet.starts.all == [1, 2, 4, 6].map { Run("a", january(5, $0)) })
        #expect(await fleet.lines(containing: "is paused").count == 1)
    }

    @Test func changeThatTheDescriptionDoesNotShowTakesEffect() async throws {
        func schedule(nanosecond: Int) -> JobSchedule {
            var calendar = Calendar(identifier: .gregorian)
            calendar.timeZone = .gmt
            return .matching(DateComponents(minute: 0, second: 0, nanosecond: nanosecond), in: calendar)
        }
        let instance = try await fleet.start(["a": schedule(nanosecond: 0)])
        try instance.set.setSchedules(["a": schedule(nanosecond: 500_000_000)])
        try await fleet.clock.advance(to: january(5, 1, 30))
        try await instance.stop()
        #expect(fleet.starts.all == [Run("a", january(5, 1) + 0.5)])
    }

    /// Both instances get the same changes, one after the other, while runs take random times and wait for room.
    @Test(arguments: RandomSeeds.of("SET", count: TestSelection.size(8, quick: 1)))
    func everyPeriodOfAChangingSetRunsOnceAndQuietly(seed: UInt64) async throws {
        var random = SeededGenerator(seed: seed)
        var minutes: [String: Int] = [:]
        var expected: Set<Run> = []
        var instances: [JobSetFleet.Instance] = []
        for _ in 0..<2 {
            let durations = Locked(SeededGenerator(seed: random.next()))
            let running = Locked(0)
            let instance = try await fleet.start([:], limit: 2) { [clock = fleet.clock] _ in
                running.withLock { $0 += 1 }
                defer { running.withLock { $0 -= 1 } }
                #expect(running.withLock { $0 } <= 2)
                try await clock.sleep(until: clock.now + durations.withLock { Double.random(in: 0..<90, using: &$0) })
            }
            instances.append(instance)
        }
        // Each change comes half a minute after a possible due time.
        fleet.clock.now += 30
        for _ in 0..<40 {
            for _ in 0..<3 {
                minutes["\(Int.random(in: 0..<12, using: &random))"] = 15 * Int.random(in: 0..<4, using: &random)
            }
            for instance in instances.shuffled(using: &random) {
                try instance.set.setSchedules(minutes.mapValues(JobSetFleet.hourly(at:)))
                try await fleet.clock.advance(to: fleet.clock.now, instances: 2)
            }
            let end = fleet.clock.now + 60 * Double(Int.random(in: 1..<40, using: &random))
            for (key, minute) in minutes {
                guard let time = JobSetFleet.hourly(at: minute).next(after: fleet.clock.now), time < end else {
                    continue
                }
                expected.insert(Run(key, time))
            }
            try await fleet.clock.advance(to: end, instances: 2)
        }
        for instance in instances { try instance.set.setSchedules(minutes.mapValues { _ in .onRequest }) }
        try await fleet.clock.advance(to: fleet.clock.now + 1800, instances: 2)
        for instance in instances { try await instance.stop() }
        #expect(Set(fleet.completions.all).symmetricDifference(expected) == [], "SET_SEED=\(seed)")
        #expect(fleet.starts.all.count == expected.count, "SET_SEED=\(seed)")
        #expect(await fleet.problems == [], "SET_SEED=\(seed)")
    }

    // MARK: Errors and shutdown

    @Test func jobWithAnUnknownRecordIsLoggedWhileTheOthersRun() async throws {
        _ = try await fleet.ensemble.with {
            try await $0.createIfMissing("/reports/bad/schedule", data: Array("?".utf8))
        }
        let instance = try await fleet.start(["bad": hourly, "good": hourly])
        try await fleet.clock.advance(to: january(5, 0, 31))
        #expect(await fleet.problems.first?.contains("unrecognized data") == true)
        try await instance.set.client.delete("/reports/bad/schedule")
        try await fleet.clock.advance(to: january(5, 1))
        try await instance.stop()
        #expect(fleet.completions.all.map(\.key).sorted() == ["bad", "good"])
    }

    @Test func emptySetReturnsAtAShutdownAndThrowsIfItsClientIsClosed() async throws {
        let (stopped, closed) = (try await fleet.start(nil), try await fleet.start([:]))
        try await fleet.clock.advance(to: fleet.clock.now, instances: 2)
        await stopped.set.client.shutDown()
        try await stopped.task.value
        await closed.set.client.close()
        let error = await #expect(throws: LockError.self) { try await closed.task.value }
        #expect(error?.category == .shuttingDown)
    }

    @Test func secondSetAtThePathIsRejected() async throws {
        let instance = try await fleet.start([:])
        try await fleet.clock.advance(to: fleet.clock.now)
        let error = await #expect(throws: LockError.self) {
            try await instance.set.client.jobSet("/reports").run { _, _, _ in }
        }
        #expect(error?.description.contains("the same JobSet value") == true)
        try await instance.stop()
    }

    #if ServiceLifecycleSupport
    @Test func gracefulShutdownFinishesTheRunningBodyAndStartsNoOther() async throws {
        let client = try await fleet.ensemble.connect()
        let options = ScheduledJob.Options(makesUpMissedPeriod: true, clock: fleet.clock)
        let set = try client.jobSet("/reports", maximumConcurrentRuns: 1, options: options)
        try set.setSchedules(["a": hourly, "b": hourly])
        let service = set.service { key, time, _ in
            fleet.starts.append(Run(key, time))
            try await gracefulShutdown()
        }
        let group = ServiceGroup(services: [client, service], logger: Logger(label: "test"))
        async let running: Void = group.run()
        try await waitUntil { !fleet.starts.all.isEmpty }
        await group.triggerGracefulShutdown()
        try await running
        try #require(fleet.starts.all.count == 1)
        #expect(try await fleet.status(of: fleet.starts.all[0].key)?.runs.first?.outcome == .succeeded)
    }
    #endif
}
