import Foundation
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

@Suite(.lightweight) struct JobStopTests {
    private let job = JobFixture(at: january(5, 1))
    /// Longer than any test, so that only an event ends the wait.
    private let long = Duration.seconds(3600)

    private func startScheduledRun() async throws {
        job.clock.now = january(5, 2)
        try await waitUntil { job.periods.all.count == 1 }
    }

    @Test(arguments: [false, true]) func stoppedPeriodRunsAgainOnlyOnRequest(bodyThrows: Bool) async throws {
        let work: @Sendable (Int) async throws -> Void = {
            if $0 == 1 { try? await Task.sleep(for: long) }
            if bodyThrows { try Task.checkCancellation() }
        }
        let options = ScheduledJob.Options(maximumAttempts: .max)
        try await job.operate(options, work: work) { control in
            #expect(try await control.stop(reason: "") == nil)
            let others = [try await job.start(options, work), try await job.start(options, work)]
            try await job.clock.advance(to: job.clock.now, instances: 3)
            try await startScheduledRun()
            let run = try #require(try await control.stop(reason: "wrong input", by: "ops", timeout: long))
            #expect(run.outcome == .failed && run.stop?.reason == "wrong input" && run.stop?.owner.label == "ops")
            try await job.clock.advance(to: january(5, 23), instances: 3)
            #expect(try await job.lastRun() == run)
            #expect(try await control.run(startTimeout: long)?.lastSuccess == january(5, 2))
            try await job.clock.advance(to: january(6, 3), instances: 3)
            for other in others { try await other.stop() }
        }
        #expect(job.periods.all == [5, 5, 6].map { january($0, 2) })
    }

    @Test func periodIsNotRepeatedIfItsRunnerCrashesAfterTheStop() async throws {
        let mayEnd = Promise<Void>()
        let runner = try await job.start { _ in await mayEnd.value() }
        try await job.clock.advance(to: job.clock.now)
        try await startScheduledRun()
        try await job.ensemble.with { client in
            for reason in ["first", "second"] {
                let run = try await client.jobControl(job.path).stop(reason: reason, timeout: .milliseconds(10))
                #expect(run?.outcome == .running && run?.stop?.reason == "first")
            }
        }
        try await job.ensemble.expireSession(of: runner.client)
        try await job.run(until: january(5, 23))
        let run = try await job.lastRun()
        #expect(run?.outcome == .interrupted && run?.stop?.reason == "first" && job.periods.all.count == 1)
        mayEnd.resolve(())
        try await runner.stop()
    }

    @Test(arguments: [4, 5]) func stoppingARequestedRunEndsOnlyTheRetriesOfItsOwnPeriod(day: Int) async throws {
        let work: @Sendable (Int) async throws -> Void = {
            if $0 == 1 { throw JobFixture.Failure() }
            if $0 == 2 { try await Task.sleep(for: long) }
        }
        try await job.operate(work: work) { control in
            try await job.clock.advance(to: january(5, 2))
            try await control.requestRun(for: january(day, 2))
            try await waitUntil { job.periods.all.count == 2 }
            #expect(try await control.stop(reason: "", timeout: long)?.outcome == .failed)
            try await job.clock.advance(to: january(5, 23))
        }
        #expect(job.periods.all == (day == 5 ? [5, 5] : [5, 4, 5]).map { january($0, 2) })
    }

    @Test(arguments: [nil, "error"]) func outcomeIsRecordedIfTheRunnerMissedTheStop(failure: String?) async throws {
        try await job.ensemble.with { client in
            let (scheduled, period) = (try client.schedule(job.path, every: long), Firing(.init(0..<1, schedule: "")))
            try await scheduled.lock.withLock { lease in
                guard let attempt = try await scheduled.ledger.begin(period, holding: lease).attempt else {
                    return
                }
                try await scheduled.control.stop(reason: "", timeout: .zero)
                try await job.ensemble.dropNextReply(of: client)
                try await scheduled.ledger.finish(attempt, failure: failure, holding: lease)
            }
            let run = try #require(try await scheduled.lastRun())
            #expect(run.outcome == (failure == nil ? .succeeded : .failed) && (run.stop == nil) == (failure == nil))
            #expect(
                try await scheduled.ledger.outcome(of: period).verdict
                    == (failure == nil ? .complete : .stopped(run.failure)))
        }
    }

    @Test func runOfAnOlderVersionIsLeftUnchanged() async throws {
        try await job.ensemble.with { client in
            let (control, node) = (try client.jobControl(job.path), try job.path.appending(JobRecord.nodeName))
            await expect(.noNode) { try await control.stop(reason: "") }
            try await client.lock(job.path).withLock { lease in
                let record = JobRecord(
                    scheduled: 0, attempt: 1, owner: .current(label: nil), holder: String(lease.node.name), started: 0)
                try await client.create(node, data: record.data)
                await expect(.invalidArgument) { try await control.stop(reason: "") }
                #expect(try await client.exists(node)?.version == 0)
            }
        }
    }
}
