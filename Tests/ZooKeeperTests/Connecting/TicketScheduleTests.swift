#if canImport(Glibc) && !PORTABLE
import Testing

@testable import ZooKeeper

@Suite struct TicketScheduleTests {
    @Test func renewalStartsHalfwayAndIsRetriedUntilJustBeforeTheExpiry() {
        var (schedule, times) = (TicketSchedule(), [Int64]())
        schedule.recordTicket(expiringAt: .origin + .seconds(102), now: .origin)
        for _ in 0..<11 {
            times.append((schedule.nextRequest - Uptime.origin).components.seconds)
            schedule.recordFailure(now: schedule.nextRequest)
        }
        #expect(times == [51, 56, 66, 84, 93, 97, 99, 100, 101, 102, 742])
        schedule.recordTicket(expiringAt: .origin + .seconds(2000), now: .origin + .seconds(1000))
        #expect(schedule.failures == 0 && schedule.nextRequest == .origin + .seconds(1500))
    }
}
#endif
