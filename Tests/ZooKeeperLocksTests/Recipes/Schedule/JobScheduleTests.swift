import Foundation
import Testing

@testable import ZooKeeperLocks

@Suite struct JobScheduleTests {
    private func date(_ text: String) throws -> Date { try Date(text, strategy: .iso8601) }

    @Test func intervalsAreCountedFromTheEpoch() {
        let hourly = JobSchedule.every(.seconds(3600))
        #expect(hourly.next(after: 0) == 3_600_000)
        #expect(hourly.next(after: -1) == 0)
        #expect(hourly.period(containing: 7_200_000) == JobPeriod(start: 7_200_000, end: 10_800_000))
        #expect(hourly.period(containing: 7_199_999) == JobPeriod(start: 3_600_000, end: 7_200_000))
    }

    /// In Berlin, 02:30 does not exist on 28 March 2027, and occurs twice on 31 October.
    @Test(arguments: [
        ["2027-03-27T01:30:00Z", "2027-03-28T01:00:00Z", "2027-03-29T00:30:00Z", "2027-03-30T00:30:00Z"],
        ["2027-10-30T00:30:00Z", "2027-10-31T00:30:00Z", "2027-11-01T01:30:00Z", "2027-11-02T01:30:00Z"],
    ])
    func dailyScheduleHasOneTimeOnEachDayWhenClocksChange(texts: [String]) throws {
        let schedule = JobSchedule.daily(hour: 2, minute: 30, in: try #require(TimeZone(identifier: "Europe/Berlin")))
        let times = try texts.map(date)
        // Instances start at any time, and must all agree.
        for now in stride(from: times[0], to: times[3], by: 1800) {
            #expect(schedule.next(after: now) == times.first { $0 > now }, "after \(now)")
            #expect(schedule.period(containing: now.milliseconds)?.start == times.last { $0 <= now }?.milliseconds)
        }
    }

    @Test func weeklyScheduleMatchesItsComponents() throws {
        var calendar = Calendar(identifier: .gregorian)
        calendar.timeZone = .gmt
        let schedule = JobSchedule.matching(DateComponents(hour: 6, weekday: 2), in: calendar)
        #expect(try schedule.next(after: date("2027-01-04T06:00:00Z")) == date("2027-01-11T06:00:00Z"))
        #expect(try schedule.next(after: date("2027-01-04T05:59:59Z")) == date("2027-01-04T06:00:00Z"))
    }

    @Test func finiteSequenceHasAnOpenLastPeriod() {
        let schedule = JobSchedule.dates { _ in [10, 20].map(Date.init(timeIntervalSince1970:)) }
        #expect(schedule.period(containing: 5000) == nil)
        #expect(schedule.period(containing: 999_000) == JobPeriod(start: 20_000, end: nil))
    }
}
