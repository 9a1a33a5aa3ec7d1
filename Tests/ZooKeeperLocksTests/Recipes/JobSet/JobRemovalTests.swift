import Foundation
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

@Suite(.lightweight) struct JobRemovalTests {
    private let fleet = JobSetFleet()
    private let hourly = JobSetFleet.hourly

    @Test func sweepDeletesOnlyTheKeysThatNoInstanceHas() async throws {
        let client = try await fleet.ensemble.connect()
        let options = ScheduledJob.Options(clock: fleet.clock)
        let foreign = Task {
            try await client.schedule("/reports/foreign", on: hourly, options: options).run { _, _ in }
        }
        try await client.createIfMissing("/reports/data/schedule", data: Array("?".utf8))
        let all = ["own": hourly, "other": .onRequest, "plain": .onRequest, "removed": hourly, "requested": .onRequest]
        let sweeper = try await fleet.start(all, retention: .seconds(2))
        let other = try await fleet.start(["other": .onRequest])
        let plain = Task {
            try await client.schedule("/reports/plain", on: .onRequest, options: options).run { _, _ in }
        }
        try await fleet.clock.advance(to: january(5, 1), instances: 4)
        foreign.cancel()
        try await foreign.value

        try sweeper.set.setSchedules(["own": hourly])
        try await waitUntil(every: .milliseconds(50)) { try await fleet.status(of: "requested") == nil }
        // Its completed period has not ended yet.
        #expect(try await fleet.status(of: "removed")?.runs.count == 1)
        try await fleet.clock.advance(to: january(5, 2, 1), instances: 3)
        try await waitUntil(every: .milliseconds(50)) { try await fleet.status(of: "removed") == nil }
        #expect(try await client.childrenIfExists("/reports/removed") ?? [] == [])

        for key in ["own", "foreign", "other", "plain"] { #expect(try await fleet.status(of: key) != nil, "\(key)") }
        #expect(try await client.exists("/reports/data/schedule") != nil)
        #expect(await fleet.problems == [])
        plain.cancel()
        try await plain.value
        for instance in [sweeper, other] { try await instance.stop() }
        await client.close()
    }

    @Test func jobIsDeletedOnlyAfterItsMarkItsWritesAndItsNextPeriodAreOld() {
        func verdict(_ membership: JobControlRecord.Membership?, written: Int64, next: Int64?, isExternal: Bool = false)
            -> JobRemoval.Verdict
        {
            var control = JobControlRecord()
            control.membership = membership
            control.timetable = JobTimetable(schedule: "", next: next, isExternal: isExternal)
            let state = JobState(
                control: Stored(value: control, modificationTime: 0), history: Stored(modificationTime: written),
                record: Stored())
            return JobRemoval.verdict(on: state, retention: 10, serverTime: 100, jobTime: 200)
        }
        #expect(verdict(.absent, written: 90, next: 190) == .delete)
        #expect(verdict(.absent, written: 90, next: nil) == .delete)
        #expect(verdict(.absent, written: 91, next: 190) == .keep)
        #expect(verdict(.absent, written: 90, next: 191) == .keep)
        #expect(verdict(.absent, written: 0, next: 0, isExternal: true) == .keep)
        #expect(verdict(.present, written: 0, next: 0) == .mark)
        #expect(verdict(nil, written: 0, next: 0) == .keep)
    }
}
