import Testing

@testable import ZooKeeperLocks

@Suite struct OvertimeTests {
    @Test func waiterLeavesOnTimeUnlessDeadlinesAreCrowded() {
        #expect(Overtime.length(timeout: .seconds(2), ahead: 400, roundTrip: .milliseconds(1), random: 0) == nil)
        #expect(Overtime.length(timeout: .seconds(2), ahead: 3, roundTrip: .seconds(1), random: 0) == nil)
    }

    @Test func halfOfTheWaitersLeaveInEveryFourRoundTrips() {
        let lengths = [UInt64(1) << 63, 1 << 62, 1 << 61].map {
            Overtime.length(timeout: .seconds(2), ahead: 500, roundTrip: .milliseconds(1), random: $0)
        }
        #expect(lengths.map { $0.map { ($0 / .microseconds(1)).rounded() } } == [0, 4000, 8000])
    }

    @Test(arguments: [(20, 20), (60_000, 500)]) func overtimeIsBounded(timeout: Int, limit: Int) {
        let lengths = (0...64).compactMap {
            Overtime.length(timeout: .milliseconds(timeout), ahead: 1000, roundTrip: .seconds(1), random: .max >> $0)
        }
        #expect(
            lengths.allSatisfy { $0 < .milliseconds(limit) } && lengths.contains { $0 > .milliseconds(limit) * 0.9 })
    }
}
