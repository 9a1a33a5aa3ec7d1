import FoundationEssentials
import Testing

@testable import zklock

@Suite struct RunIntervalTests {
    /// The zone is process-wide state, so this runs in its own process.
    @Test func calendarPeriodsFollowTheLocalClock() async {
        await #expect(processExitsWith: .success) {
            let cases: [(unit: CalendarUnit, zone: String, start: String, end: String)] = [
                // Days of 23 and 25 hours.
                (.day, "Europe/Berlin", "2027-03-27T23:00:00Z", "2027-03-28T22:00:00Z"),
                (.day, "Europe/Berlin", "2027-10-30T22:00:00Z", "2027-10-31T23:00:00Z"),
                // Midnight is skipped, and then repeated.
                (.day, "America/Havana", "2024-03-10T05:00:00Z", "2024-03-11T04:00:00Z"),
                (.day, "America/Havana", "2024-11-03T04:00:00Z", "2024-11-04T05:00:00Z"),
                (.week, "Asia/Kathmandu", "2027-01-03T18:15:00Z", "2027-01-10T18:15:00Z"),
                (.month, "Europe/Berlin", "2027-09-30T22:00:00Z", "2027-10-31T23:00:00Z"),
                (.month, "UTC", "2028-02-01T00:00:00Z", "2028-03-01T00:00:00Z"),
            ]
            let zoneBefore = Environment["TZ"]
            for (unit, zone, start, end) in cases {
                let times = try [start, end].map { Int(try Date($0, strategy: .iso8601).timeIntervalSince1970) }
                for time in [times[0], times[0] + 5400, times[1] - 1] {
                    let found = SystemTimeZone.use(zone) { unit.interval(containing: time) }
                    #expect(found == times[0]..<times[1], "\(zone) \(start)")
                }
            }
            #expect(Environment["TZ"] == zoneBefore)
        }
    }
}
