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
        #expect(lengths == [.zero, .milliseconds(4), .milliseconds(8)])
    }

    @Test(arguments: [(20, 20), (60_000, 500)]) func overtimeIsBounded(timeout: Int, limit: Int) {
        let length = Overtime.length(timeout: .milliseconds(timeout), ahead: 1000, roundTrip: .seconds(1), random: 0)
        #expect(length == .milliseconds(limit))
    }
}
