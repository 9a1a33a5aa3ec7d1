import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

extension RestoredFixture {
    func checkPausedJob() async throws {
        let path = "/jobs/paused"
        let status = try await status(path)
        #expect(status.schedule == "every 1h")
        #expect(status.nextScheduledTime == time(3))
        #expect(status.pause?.reason == "migration")
        #expect(status.request?.owner.label == "dave")
        #expect(status.runs.map(\.outcome) == [.succeeded, .failed, .succeeded])
        #expect(status.runs.map(\.requestedBy?.label) == ["bob", nil, nil])

        // The pending request runs once, and the pause prevents the run at 03:00.
        #expect(try await runInstance(path, during: time(2, 10)...time(3, 10)) == [time(1)])
        try await expectRequestHasRun(path, since: status)
    }

    func checkJobOnRequest() async throws {
        let path = "/jobs/on-request"
        let status = try await status(path)
        #expect(status.schedule == "on request")
        #expect(status.nextScheduledTime == nil)
        #expect(status.request?.owner.label == "carol")
        #expect(status.runs.map(\.requestedBy?.label) == ["bob", "alice"])

        #expect(try await runInstance(path, on: .onRequest, during: time(4)...time(5)) == [time(4)])
        try await expectRequestHasRun(path, since: status)
    }

    private func expectRequestHasRun(_ path: String, since before: JobStatus) async throws {
        let after = try #require(try await client.jobControl(path).status())
        #expect(after.request == nil)
        #expect(after.runs.first?.requestedBy == before.request?.owner)
        #expect(Array(after.runs.dropFirst()) == before.runs)
    }

    func checkRescheduledJob() async throws {
        let path = "/jobs/rescheduled"
        #expect(try await status(path).schedule == "every 20m")
        // The schedule began at 00:30, so its period of 00:20 was not missed.
        let options = ScheduledJob.Options(makesUpMissedPeriod: true)
        let times = time(0, 35)...time(0, 40)
        #expect(
            try await runInstance(path, on: .every(.seconds(1200)), during: times, options: options) == [time(0, 40)])
    }

    func checkResumedJob() async throws {
        let path = "/jobs/resumed"
        #expect(try await status(path).pause == nil)
        // The pause lasted from 00:30 to 01:30, so it covers only the first of the two periods without a run.
        let log = Recorder<String>()
        #expect(try await runInstance(path, during: time(2, 10)...time(2, 20), log: log) == [time(2)])
        #expect(log.all.contains { $0.contains("it is paused") && $0.contains("T01:00:00Z") })
    }

    func checkEarlierPause() async throws {
        let path = "/jobs/paused-twice"
        #expect(try await status(path).pause == nil)
        // The pauses lasted from 00:30 to 01:30, and from 02:10 to 02:20.
        let log = Recorder<String>()
        #expect(try await runInstance(path, during: time(2, 30)...time(2, 40), log: log) == [time(2)])
        #expect(log.all.contains { $0.contains("it is paused") && $0.contains("T01:00:00Z") })
    }

    func checkJobSet() async throws {
        try znode("/reports")
        try znode("/reports/%sweep")
        for (key, membership) in ["kept": "present", "removed": "absent"] {
            let control = "/reports/\(key)/schedule-control"
            #expect(try await status("/reports/\(key)").runs.map(\.scheduledTime) == [time(1)])
            #expect(try znode(control).written(Written.Control.self).membership == membership)

            // An instance continues after the completed period, and protects the job from the sweep.
            #expect(try await runInstance("/reports/\(key)", during: time(1, 30)...time(2, 30)) == [time(2)])
            #expect(!String(decoding: try await client.get(control).data, as: UTF8.self).contains("absent"))
        }
    }

    func checkJitter() async throws {
        let path = "/jobs/jitter"
        #expect(try await status(path).nextScheduledTime == time(2))
        let timetable = try znode("\(path)/schedule-control").written(Written.Control.self).timetable
        let due = time(2) + Double(try #require(timetable.delay)) / 1000

        // An instance without jitter that starts during the stored delay has not missed the period.
        #expect(try await runInstance(path, during: (due - 1)...due) == [time(2)])

        // An instance with the same jitter calculates the same delay.
        var options = ScheduledJob.Options()
        options.maximumJitter = .seconds(600)
        #expect(try await runInstance(path, during: time(2, 30)...(due + 3601), options: options) == [time(3)])
        let run = try #require(try await client.lastRun(ofJobAt: NodePath(path)))
        #expect(abs(run.startTime.timeIntervalSince(due + 3600)) < 0.0005)
    }
}
