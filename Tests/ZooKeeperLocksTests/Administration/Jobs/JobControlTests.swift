import Foundation
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

@Suite(.lightweight) struct JobControlTests {
    @Test func onRequestInstanceReplacesAnotherTimetable() throws {
        let timeline = JobTimeline(schedule: .onRequest)
        var (policy, control) = (TimetablePolicy(timeline, startingAt: .max), JobControlRecord())
        let own = policy.timetable(at: timeline.position(at: 0), replacing: nil, record: nil)
        policy.recordPublished(own)
        for (stored, isReplaced) in [
            (own, false), (JobTimetable(schedule: "every 1d", next: 1, isExternal: true), true),
        ] {
            control.timetable = stored
            let publishes = policy.needsPublishing(own, over: control, at: 0)
            #expect(publishes == isReplaced)
        }
    }

    @Test func jobWithoutAScheduleRunsOnlyOnRequest() async throws {
        let job = JobFixture(at: january(1, 0))
        try await job.operate(on: .onRequest) { control in
            try await job.clock.advance(to: january(4, 9))
            #expect(job.periods.all == [])
            #expect(try await control.status()?.schedule == "on request")
            #expect(try await control.run()?.outcome == .succeeded)
            #expect(try await control.run(for: january(2, 7))?.outcome == .succeeded)
            await #expect(throws: ZooKeeperError.self) { try await control.run(for: january(5, 0)) }
            #expect(job.periods.all == [january(4, 9), january(2, 7)])
            #expect(await job.lines(containing: "missed") == [])
        }
    }

    private let job = JobFixture(at: january(5, 1))
    /// Longer than any test, so that only an event ends the wait.
    private let long = Duration.seconds(3600)

    @Test func requestedRunCompletesAFailedPeriod() async throws {
        let work: @Sendable (Int) throws -> Void = { if $0 <= 3 { throw JobFixture.Failure() } }
        try await job.operate(work: work) { control in
            try await job.clock.advance(to: january(5, 9))
            let run = try #require(try await control.run(by: "operator", startTimeout: long))
            #expect(run.outcome == .succeeded && run.attempt == 4 && run.requestedBy?.label == "operator")
            #expect(run.scheduledTime == january(5, 2) && run.lastSuccess == january(5, 2))
            let status = try #require(try await control.status())
            #expect(status.runs.map(\.outcome) == [.succeeded, .failed, .failed, .failed] && status.request == nil)
            #expect(status.schedule == "daily at 02:00 in GMT" && status.nextScheduledTime == january(6, 2))
        }
        try await job.run(until: january(5, 12), .init(maximumAttempts: 10, makesUpMissedPeriod: true))
        #expect(job.periods.all.count == 4)
    }

    /// At 01:00 the current period has had no attempt, and at 09:00 it is complete.
    @Test(arguments: [1, 9]) func failedRequestIsNotRetried(hour: Int) async throws {
        let work: @Sendable (Int) throws -> Void = { _ in
            if job.clock.now != january(5, 2) { throw JobFixture.Failure() }
        }
        try await job.operate(work: work) { control in
            try await job.clock.advance(to: january(5, hour))
            let run = try await control.run(startTimeout: long)
            #expect(run?.outcome == .failed && run?.failure?.contains("Failure") == true)
            #expect(try await job.lastRun() == run)
        }
        let count = job.periods.all.count
        try await job.run(until: january(5, hour, 30))
        #expect(job.periods.all.count == count)
    }

    @Test func earlierPeriodRunsOnRequestWithoutReopeningTheCurrentOne() async throws {
        let work: @Sendable (Int) throws -> Void = { if $0 == 1 { throw JobFixture.Failure() } }
        try await job.operate(.init(maximumAttempts: 1), work: work) {
            control in
            try await job.clock.advance(to: january(6, 9))
            let run = try await control.run(for: january(5, 2), startTimeout: long)
            #expect(run?.outcome == .succeeded && run?.attempt == 2 && run?.lastSuccess == january(6, 2))
            for time in [january(5, 3), january(7, 2)] {
                await expect(.invalidArgument) { try await control.run(for: time, startTimeout: long) }
            }
            #expect(try await job.lastRun() == run)
        }
        try await job.run(until: january(7, 3), .init(makesUpMissedPeriod: true))
        #expect(job.periods.all == [5, 6, 5, 7].map { january($0, 2) })
    }

    @Test func requestsDuringARunShareOneLaterRun() async throws {
        let (mayFinish, running) = (Promise<Void>(), TestSupport.Counter())
        let work: @Sendable (Int) async -> Void = { _ in
            #expect(running.add() == 1)
            await mayFinish.value()
            running.add(-1)
        }
        try await job.operate(work: work) { control in
            let other = try await job.start(.init(), work)
            job.clock.now = january(5, 2)
            try await waitUntil { job.periods.all.count == 1 }
            try await withThrowingTaskGroup { group in
                for _ in 0..<10 { group.addTask { try await control.requestRun() } }
                try await group.waitForAll()
            }
            await expect(.nodeExists) { try await control.requestRun(for: january(4, 2)) }
            await expect(.notEmpty) { try await control.remove() }
            mayFinish.resolve(())
            try await waitUntil { try await control.status()?.runs.map(\.outcome) == [.succeeded, .succeeded] }
            #expect(try await control.status()?.request == nil)
            try await other.stop()
        }
        #expect(job.periods.all.count == 2)
    }

    @Test func requestThatNoInstanceStartsIsWithdrawn() async throws {
        try await job.run(until: january(5, 3))
        try await job.ensemble.with { client in
            let control = try client.jobControl(job.path)
            #expect(try await control.run(startTimeout: .milliseconds(20)) == nil)
            #expect(try await control.status()?.request == nil)

            let waiting = Task { try await control.run(startTimeout: long) }
            try await waitUntil { try await control.status()?.request != nil }
            waiting.cancel()
            await expect(.cancelled) { try await waiting.value }
            #expect(try await control.status()?.request == nil)

            let withdrawn = Task { try await control.run(startTimeout: long) }
            try await waitUntil { try await control.status()?.request != nil }
            try await control.withdrawRequest()
            await expect(.noNode) { try await withdrawn.value }

            // A caller that does not wait keeps the request.
            try await control.requestRun()
            #expect(try await control.run(startTimeout: .milliseconds(20)) == nil)
            #expect(try await control.status()?.request != nil)
            try await control.withdrawRequest()
        }
        try await job.run(until: january(5, 4))
        #expect(job.periods.all.count == 1)
    }

    @Test func eachRequestRunsOnceDespiteLostResponses() async throws {
        let instance = try await job.start()
        try await job.clock.advance(to: january(5, 1))
        try await job.ensemble.with { client in
            for round in 0..<12 {
                async let run = client.jobControl(job.path).run(startTimeout: long)
                // Each round trip of this client moves the loss to a later step of the caller or the instance.
                try await job.ensemble.with { for _ in 0..<2 * round { _ = try await $0.exists(job.path) } }
                for victim in [client, instance.client] { try await job.ensemble.dropNextReply(of: victim) }
                #expect(try await run?.outcome == .succeeded)
                #expect(job.periods.all.count == round + 1)
            }
        }
        try await instance.stop()
    }

    @Test func advancingTheClockWaitsForAnEarlierRequest() async throws {
        try await job.operate { control in
            for count in 1...30 {
                try await control.requestRun()
                try await job.clock.advance(to: job.clock.now)
                try #require(job.periods.all.count == count)
            }
        }
    }

    @Test func bodyCannotWaitForARunOfItsOwnJob() async throws {
        try await job.ensemble.with { client in
            let options = ScheduledJob.Options(makesUpMissedPeriod: true, clock: job.clock)
            let once = try client.schedule(job.path, on: .dates { _ in [january(1, 0)] }, options: options)
            try await once.run { _, _ in await expect(.invalidArgument) { try await once.control.run() } }
            #expect(try await once.lastRun()?.outcome == .succeeded)
        }
    }

    @Test func jobThatHasNeverRunIsListed() async throws {
        try await job.operate { control in
            let found = try await control.client.searchLocks(under: .root) { _ in }.possibleJobs
            #expect(try await control.client.jobs(at: found) { _ in }.map(\.path) == [job.path])
        }
    }

    @Test func waitingCallerLearnsThatTheRunnerCrashed() async throws {
        let instance = try await job.start { _ in try await Task.sleep(for: .seconds(3600)) }
        try await job.clock.advance(to: january(5, 1))
        try await job.ensemble.with { client in
            async let run = client.jobControl(job.path).run(startTimeout: long)
            try await waitUntil { job.periods.all.count == 1 }
            try await job.ensemble.expireSession(of: instance.client)
            #expect(try await run?.outcome == .interrupted)
        }
        try await job.clock.advance(to: january(5, 1, 30))
        try await instance.stop()
        #expect(job.periods.all.count == 1)
    }

    @Test(arguments: [false, true]) func pauseSurvivesARestartAndAllowsRequestedRuns(makesUp: Bool) async throws {
        try await job.operate { try await $0.pause(reason: "migration", by: "operator") }
        try await job.operate(.init(makesUpMissedPeriod: makesUp)) { control in
            try await job.clock.advance(to: january(6, 9))
            let pause = try await control.status()?.pause
            #expect(pause?.reason == "migration" && pause?.owner.label == "operator")
            #expect(try await control.run(for: january(5, 2), startTimeout: long)?.outcome == .succeeded)
            try await control.resume()
            try await job.clock.advance(to: january(7, 9))
        }
        #expect(job.periods.all == (makesUp ? [5, 6, 7] : [5, 7]).map { january($0, 2) })
        #expect(await job.lines(containing: "because it is paused").count == 2)
        #expect(await job.lines(containing: "missed") == [])
    }

    @Test func attemptDoesNotBeginIfThePauseIsStoredAfterItsDecision() async throws {
        try await job.operate { control in
            let scheduled = try control.client.schedule(job.path, on: JobFixture.nightly)
            try await scheduled.lock.withLock { lease in
                let state = try await scheduled.ledger.read(holding: lease)
                try await control.pause(reason: "")
                let attempt = try await scheduled.ledger.begin(
                    JobPeriod(start: 0, end: nil), in: state, at: 0, checksClock: false, holding: lease)
                #expect(attempt == nil)
            }
        }
    }

    @Test func historyKeepsTenAttemptsIncludingThoseOfAnOlderVersion() async throws {
        try await job.operate { control in
            try await job.clock.advance(to: january(16, 9))
            try await job.storeRecordOfOlderVersion(for: january(17, 2))
            try await job.clock.advance(to: january(18, 9))
            let runs = try #require(try await control.status()?.runs)
            #expect(runs.map(\.scheduledTime) == (9...18).reversed().map { january($0, 2) })
            #expect(runs[1].owner.host == "old")
        }
    }

    @Test func removalDeletesEverythingAndDoesNotRepeatTheCurrentPeriod() async throws {
        try await job.operate { control in
            try await job.clock.advance(to: january(5, 9))
            try await control.remove()
            #expect(try await control.status() == nil)
            #expect(try await control.client.childrenIfExists(job.path) ?? [] == [])
            await expect(.noNode) { try await control.pause(reason: "") }
            await expect(.noNode) { try await control.requestRun() }
            try await job.clock.advance(to: january(6, 9))
            #expect(try await control.status()?.runs.count == 1)
        }
        #expect(job.periods.all == [january(5, 2), january(6, 2)])
    }

    @Test func removingAPausedJobDoesNotStartARun() async throws {
        job.clock.now = january(5, 2)
        try await job.operate(.init(makesUpMissedPeriod: true)) { control in
            try await control.pause(reason: "")
            try await job.clock.advance(to: january(6, 9))
            try await control.remove()
            try await job.clock.advance(to: january(6, 10))
        }
        #expect(job.periods.all == [january(5, 2)])
    }

    @Test func jobNeedsNoPermissionOnTheParentOfItsPath() async throws {
        try await job.ensemble.with { client in
            try await client.createIfMissing(job.path)
            try await client.setACL([ACL(.read, scheme: "world", id: "anyone")], of: "/jobs")
        }
        try await job.run(until: january(5, 3))
        #expect(job.periods.all == [january(5, 2)])
    }

    @Test func newZnodesOfAnOlderVersionsJobGetTheACLOfItsRecord() async throws {
        let acl = [ACL([.read, .write], scheme: "world", id: "anyone")]
        try await job.storeRecordOfOlderVersion(for: january(4, 2), acl: acl)
        try await job.ensemble.with { client in
            try await client.jobControl(job.path).pause(reason: "")
            try await client.jobControl(job.path).resume()
            try await job.run(until: january(5, 3))
            for name in ChildName.jobNodes { #expect(try await client.acl(of: job.path.appending(name)).acl == acl) }
            await expect(.dataTooLarge) {
                try await client.jobControl(job.path).pause(reason: String(repeating: "x", count: 1025))
            }
        }
    }

    @Test(arguments: ["schedule-control", "schedule-history"], ["not ours", #"{"format":2}"#])
    func unknownDataIsNeitherChangedNorRemoved(name: String, text: String) async throws {
        try await job.run(until: january(5, 3))
        try await job.ensemble.with { client in
            let (control, node) = (try client.jobControl(job.path), try job.path.appending(name))
            try await client.set(node, data: Array(text.utf8))
            await expect(.invalidArgument) { try await control.pause(reason: "") }
            await expect(.invalidArgument) { try await control.remove() }
            #expect(try await client.get(node).data == Array(text.utf8))
        }
    }
}
