import Testing

@testable import ZooKeeper

/// Times are in seconds.
@Suite struct SilenceClockTests {
    private func time(_ seconds: Double) -> Uptime { .origin + .seconds(seconds) }

    private func clock(silent: ClosedRange<Double>, catchesUp: Bool = true) -> SilenceClock {
        var clock = SilenceClock(connectingAt: time(0))
        clock.recordResponse(at: time(1), pending: 0)
        #expect(!clock.showsRecentOutage(at: time(1)))
        clock.expectResponse(at: time(silent.lowerBound))
        clock.expectResponse(at: time(silent.upperBound))
        clock.recordResponse(at: time(silent.upperBound), pending: 0)
        if catchesUp { clock.endOutageIfCaughtUp(at: time(silent.upperBound), pending: 0) }
        return clock
    }

    /// The wait lasts from 10 to 14, and its cleanup until 15.
    @Test(
        arguments: [
            (9...14.5, true), (12...13.2, true), (5...12.1, true), (5...11.9, false), (13.2...14.5, false),
            (14...15, false), (10...11.2, false),
        ] as [(ClosedRange<Double>, Bool)])
    func outageExplainsATimeoutIfItTookMuchOfTheWait(silent: ClosedRange<Double>, explains: Bool) {
        #expect(clock(silent: silent).showsOutage(during: (.seconds(4), time(14)), at: time(15)) == explains)
    }

    @Test func outageExplainsABacklogForItsOwnLengthUpToTwoSeconds() {
        #expect(!clock(silent: 9.6...10).showsRecentOutage(at: time(10)))
        #expect([10.9, 11.1].map { clock(silent: 9...10).showsRecentOutage(at: time($0)) } == [true, false])
        #expect([11.9, 12.1].map { clock(silent: 2...10).showsRecentOutage(at: time($0)) } == [true, false])
    }

    @Test func outageLastsUntilTheClientHasCaughtUpOrForALimitedTime() {
        var clock = clock(silent: 9...10, catchesUp: false)
        func explainsWait(until end: Double) -> Bool {
            clock.showsOutage(during: (.seconds(2), time(end)), at: time(end))
        }
        #expect([13, 18, 20].map(explainsWait) == [true, true, false])
        clock.endOutageIfCaughtUp(at: time(10.9), pending: 0)
        // A reconnect soon afterwards continues the same outage.
        clock.recordDisconnect(at: time(11))
        clock.recordResponse(at: time(11.1), pending: 1)
        clock.recordResponse(at: time(11.2), pending: 0)
        clock.endOutageIfCaughtUp(at: time(11.2), pending: 0)
        #expect([12, 13].map(explainsWait) == [true, false])
    }

    @Test func busyClientHasCaughtUpAtItsEarlierNumberOfPendingRequests() {
        var clock = SilenceClock(connectingAt: time(0))
        clock.recordResponse(at: time(9), pending: 20)
        let isCatchingUp = [90, 21, 20].map { pending in
            clock.recordResponse(at: time(10), pending: pending)
            clock.endOutageIfCaughtUp(at: time(10), pending: pending)
            return clock.isCatchingUp(at: time(10))
        }
        #expect(isCatchingUp == [true, true, false])
    }

    @Test func slowServersGetOneReconnectPerSessionTimeout() {
        var lease = Session.LeaseRenewal(.init(), timeout: .seconds(12))
        let reconnects = [0.0, 7, 14].map { start in
            lease.clock.recordNoConnection(at: time(start))
            lease.connected(timeout: .seconds(12))
            #expect(!lease.isStuck)
            lease.recordResponse(from: time(start), to: time(start + 7), isQuorumWrite: true)
            return lease.beginReconnect(at: time(start + 7))
        }
        #expect(reconnects == [true, false, true])
    }
}
