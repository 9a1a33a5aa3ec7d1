import Testing

@testable import ZooKeeper

@Suite struct UptimeTests {
    /// This includes instants from before the process first used `Uptime`.
    @Test(arguments: [.zero, .nanoseconds(1), .seconds(1), .seconds(-3600), .seconds(3_155_760_000)] as [Duration])
    func matchesContinuousClockInstant(after offset: Duration) {
        let now = ContinuousClock.now
        #expect(Uptime(now + offset).instant == now + offset)
        #expect(Uptime(now + offset) - Uptime(now) == offset)
        #expect((Uptime(now + offset) < Uptime(now)) == (offset < .zero))
        #expect(Uptime(now) + offset == Uptime(now + offset))
        #expect(Uptime(now + offset) - offset == Uptime(now))
    }

    @Test func nowAdvancesWithContinuousClock() {
        let (before, now, after) = (ContinuousClock.now, Uptime.now, ContinuousClock.now)
        #expect(before <= now.instant && now.instant <= after)
    }
}
