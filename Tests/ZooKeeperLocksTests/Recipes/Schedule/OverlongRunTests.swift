import Foundation
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// What an instance reports if it starts while another instance's run has lasted into the current period.
@Suite(.lightweight) struct OverlongRunTests {
    private let job = JobFixture(at: january(5, 1))
    private let mayFinish = Promise<Void>()

    /// Returns the instance whose run has lasted beyond 02:00 on the 6th, and one that has started at 03:00.
    private func startInstances(_ options: ScheduledJob.Options = .init(), isRequested: Bool = false) async throws -> (
        running: JobFixture.Instance, starting: JobFixture.Instance
    ) {
        if isRequested { job.clock.now = january(5, 12) }
        let running = try await job.start(options) { if $0 == 1 { _ = await mayFinish.valueUnlessCancelled() } }
        try await job.clock.advance(to: job.clock.now)
        if isRequested {
            try await running.client.jobControl(job.path).requestRun()
        } else {
            job.clock.now = january(5, 2)
        }
        try await waitUntil { job.periods.all.count == 1 }
        job.clock.now = january(6, 3)
        let starting = try await job.start(options)
        try await job.clock.advance(to: january(6, 3))
        return (running, starting)
    }

    @Test(arguments: [false, true]) func periodThatTheOtherInstanceRunsLateIsNotReported(isRequested: Bool) async throws
    {
        let (running, starting) = try await startInstances(isRequested: isRequested)
        mayFinish.resolve(())
        try await job.clock.advance(to: january(6, 4), instances: 2)
        for instance in [running, starting] { try await instance.stop() }
        #expect(job.periods.all == [january(5, 2), january(6, 2)])
        #expect(await job.lines(containing: "missed") == [])
    }

    @Test(arguments: [false, true]) func periodIsReportedOnceTheOtherInstanceHasLeft(crashes: Bool) async throws {
        let (running, starting) = try await startInstances()
        #expect(await job.lines(containing: "missed") == [])
        if crashes { await running.client.close() } else { try await running.stop() }
        try await job.clock.advance(to: january(6, 3, 0, 1))
        #expect(await job.lines(containing: "missed").count == 1)
        try await job.clock.advance(to: january(7, 3))
        try await starting.stop()
        #expect(job.periods.all == [january(5, 2), january(7, 2)])
        #expect(await job.lines(containing: "missed").count == 1)
    }

    @Test func periodIsReportedAtItsEndIfTheRunOutlastsIt() async throws {
        let (running, starting) = try await startInstances()
        try await job.clock.advance(to: january(7, 1))
        #expect(await job.lines(containing: "missed") == [])
        job.clock.now = january(7, 2)
        try await waitUntil { await job.lines(containing: "missed").count == 1 }
        for instance in [starting, running] { try await instance.stop() }
    }

    @Test func periodThatIsTooLateToRunIsReportedImmediately() async throws {
        var options = ScheduledJob.Options()
        options.maximumLateness = .seconds(60)
        let (running, starting) = try await startInstances(options)
        #expect(await job.lines(containing: "missed").count == 1)
        for instance in [starting, running] { try await instance.stop() }
    }

    /// The job rounds the clock's time to milliseconds, and must not wait for the difference.
    @Test(arguments: [0, 0.0007]) func periodIsReportedImmediatelyIfTheLockIsFree(fraction: Double) async throws {
        try await job.run(until: january(5, 3))
        job.clock.now = january(6, 3) + fraction
        // Advancing the clock would wake the instance.
        let instance = try await job.start()
        try await waitUntil { await job.lines(containing: "missed").count == 1 }
        try await instance.stop()
    }
}
