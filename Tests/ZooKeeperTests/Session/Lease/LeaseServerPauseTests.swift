import TestSupport
import Testing

@testable import ZooKeeper

/// Tests which server pauses a lease survives, with a session timeout of 12 s.
@Suite struct LeaseServerPauseTests {
    /// Write latencies in seconds, up to 1/100 of the session timeout.
    private static let latencies = [0.005, 0.12]
    /// The guaranteed pause of 3 s, and the election that it can cause.
    private static let outage = 3.75
    private static let idleTimes = TestSelection.sample(oneIn: 4, of: stride(from: 0.5, to: 13, by: 0.27))

    /// Once a grant is 1/8 of the session timeout old, it survives a pause of 1/4 of the timeout. Before that, a grant
    /// of a free lock survives a pause of 1/10.
    @Test(arguments: latencies) func leaseSurvivesServerPauseStartingAtAnyTime(latency: Double) {
        for idle in Self.idleTimes {
            var simulation = holding(after: idle, latency)
            #expect(
                offsetsThatLoseLease(from: &simulation, over: 1.5, pause: 1.2) == [], "new lease, idle for \(idle) s")
            #expect(
                offsetsThatLoseLease(from: &simulation, over: 4, pause: Self.outage - 2 * latency) == [],
                "idle for \(idle) s")
        }
    }

    @Test func fastWritesLetLeaseSurviveQuarterTimeoutPauseAfterTenthOfTimeout() {
        for idle in Self.idleTimes {
            var simulation = holding(after: idle, 0.01)
            #expect(
                offsetsThatLoseLease(from: &simulation, over: 1.2, pause: 1.5) == [], "new lease, idle for \(idle) s")
            #expect(offsetsThatLoseLease(from: &simulation, over: 10.8, pause: 3) == [], "idle for \(idle) s")
        }
    }

    /// A waiting reader sends no heartbeats, so it may be granted the lock just before the lease from its create
    /// request becomes too short.
    @Test(arguments: latencies) func leaseGrantedAfterWaitSurvivesPauseAfterEighthOfTimeout(latency: Double) {
        for idle in stride(from: 0.5, to: 13, by: 1.3) {
            var waiting = LeaseRenewalSimulation(idleFor: idle, latency: latency)
            waiting.write()
            #expect(waiting.canGrant)
            while waiting.canGrant {
                var simulation = waiting
                simulation.addNode(isHeld: true)
                simulation.advance(for: 1.5)
                #expect(
                    offsetsThatLoseLease(from: &simulation, over: 1.5, pause: Self.outage - 2 * latency) == [],
                    "idle for \(idle) s")
                waiting.advance(for: 0.4)
            }
        }
    }

    /// A write that comes too early to confirm the lease must not postpone the heartbeat that would confirm it.
    @Test(arguments: latencies, [0.3, 0.6, 0.9])
    func leaseSurvivesServerPauseAfterHolderWrites(latency: Double, age: Double) {
        for idle in Self.idleTimes {
            var simulation = holding(after: idle, latency)
            simulation.advance(for: age)
            simulation.write()
            simulation.advance(for: 1.5 - age - latency)
            #expect(
                offsetsThatLoseLease(from: &simulation, over: 1, pause: Self.outage - 2 * latency) == [],
                "idle for \(idle) s")
        }
    }

    @Test(arguments: latencies, [false, true])
    func leaseSurvivesServerPauseHalfTimeoutAfterEarlierFault(latency: Double, reconnects: Bool) {
        for age in stride(from: 24, to: 26, by: 0.25) {
            for length in [0.5, 1, 2, 2.75] {
                var simulation = holding(after: 1, latency)
                simulation.advance(for: age)
                if reconnects { simulation.reconnect(after: length) } else { simulation.pauseServers(for: length) }
                simulation.advance(for: 6)
                #expect(
                    offsetsThatLoseLease(from: &simulation, over: 2, pause: Self.outage - 2 * latency) == [],
                    "\(age), \(length) s")
            }
        }
    }

    @Test(arguments: [0.005, 0.12, 0.5, 1]) func holderSendsAtMostNineHeartbeatsPerTimeout(latency: Double) {
        var simulation = holding(after: 1, latency)
        simulation.advance(for: 24)
        let earlier = simulation.heartbeatCount
        simulation.advance(for: 120)
        #expect((55...90).contains(simulation.heartbeatCount - earlier))
        #expect(simulation.lossTime == nil)
    }

    @Test func establishedLeaseSurvivesAPauseOfFiveSeconds() {
        var simulation = holding(after: 1, 0.005)
        simulation.advance(for: 24)
        #expect(offsetsThatLoseLease(from: &simulation, over: 4, pause: 5) == [])
    }

    /// Returns a session at the moment it is granted a free lock.
    private func holding(after idle: Double, _ latency: Double) -> LeaseRenewalSimulation {
        var simulation = LeaseRenewalSimulation(idleFor: idle, latency: latency)
        simulation.write()
        simulation.addNode(isHeld: true)
        return simulation
    }

    /// Advances time by `seconds`, and returns the offsets within that period at which starting a server pause would
    /// have ended the lease.
    private func offsetsThatLoseLease(
        from simulation: inout LeaseRenewalSimulation, over seconds: Double, pause: Double
    )
        -> [Double]
    {
        let begin = simulation.now
        defer { simulation.advance(until: begin + seconds) }
        return TestSelection.sample(oneIn: 10, of: stride(from: 0, to: seconds, by: 0.03)).filter { delay in
            simulation.advance(until: begin + delay)
            var stalled = simulation
            stalled.pauseServers(for: pause)
            stalled.advance(for: 6)
            return stalled.lossTime != nil
        }
    }
}
