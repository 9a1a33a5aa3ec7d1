import Testing

@testable import ZooKeeper

/// Which standstills of the servers a lease survives, with a session timeout of twelve seconds.
@Suite struct StandstillTests {
    /// The time of a write, up to a hundredth of the session timeout.
    private static let latencies = [0.005, 0.12]
    private static let idleTimes = Array(stride(from: 0.5, to: 13, by: 0.27))

    /// A quarter of the session timeout from an age of an eighth of it, and a tenth until then for a free lock.
    @Test(arguments: latencies) func aLeaseSurvivesAStandstillWheneverItBegins(latency: Double) {
        for idle in Self.idleTimes {
            var course = holding(after: idle, latency)
            #expect(fatalDelays(from: &course, over: 1.5, standstill: 1.2) == [], "young, idle for \(idle) s")
            #expect(fatalDelays(from: &course, over: 4, standstill: 3 - 2 * latency) == [], "idle for \(idle) s")
        }
    }

    @Test func withQuickWritesAllOfAQuarterIsSurvivedFromAnAgeOfATenth() {
        for idle in Self.idleTimes {
            var course = holding(after: idle, 0.01)
            #expect(fatalDelays(from: &course, over: 1.2, standstill: 1.5) == [], "young, idle for \(idle) s")
            #expect(fatalDelays(from: &course, over: 10.8, standstill: 3) == [], "idle for \(idle) s")
        }
    }

    /// A reader proves nothing while it waits, and may begin with the last of the lease that its entry gave.
    @Test(arguments: latencies) func aLeaseThatFollowsAWaitSurvivesAStandstillFromAnAgeOfAnEighth(latency: Double) {
        for idle in stride(from: 0.5, to: 13, by: 1.3) {
            var waiting = UpkeepCourse(idleFor: idle, latency: latency)
            waiting.write()
            #expect(waiting.mayBegin)
            while waiting.mayBegin {
                var course = waiting
                course.addNode(isHeld: true)
                course.pass(for: 1.5)
                #expect(fatalDelays(from: &course, over: 1.5, standstill: 3 - 2 * latency) == [], "idle for \(idle) s")
                waiting.pass(for: 0.4)
            }
        }
    }

    /// A write that comes too soon to confirm the lease must not put off the proof that does.
    @Test(arguments: latencies, [0.3, 0.6, 0.9])
    func aLeaseSurvivesAStandstillAfterAWriteOfItsHolder(latency: Double, age: Double) {
        for idle in Self.idleTimes {
            var course = holding(after: idle, latency)
            course.pass(for: age)
            course.write()
            course.pass(for: 1.5 - age - latency)
            #expect(fatalDelays(from: &course, over: 1, standstill: 3 - 2 * latency) == [], "idle for \(idle) s")
        }
    }

    @Test(arguments: latencies, [false, true])
    func aLeaseSurvivesAStandstillHalfATimeoutAfterOtherTrouble(latency: Double, reconnects: Bool) {
        for age in stride(from: 24, to: 26, by: 0.25) {
            for length in [0.5, 1, 2, 2.75] {
                var course = holding(after: 1, latency)
                course.pass(for: age)
                if reconnects { course.reconnect(after: length) } else { course.standStill(for: length) }
                course.pass(for: 6)
                #expect(fatalDelays(from: &course, over: 2, standstill: 3 - 2 * latency) == [], "\(age), \(length) s")
            }
        }
    }

    /// Slow servers get at most eight.
    @Test(arguments: [0.005, 0.12, 0.5, 1]) func aHolderMakesAboutSixProofsInATimeout(latency: Double) {
        var course = holding(after: 1, latency)
        course.pass(for: 24)
        let earlier = course.proofs
        course.pass(for: 120)
        #expect((55...80).contains(course.proofs - earlier))
        #expect(course.lost == nil)
    }

    /// Returns a session at the moment when a free lock is granted to it.
    private func holding(after idle: Double, _ latency: Double) -> UpkeepCourse {
        var course = UpkeepCourse(idleFor: idle, latency: latency)
        course.write()
        course.addNode(isHeld: true)
        return course
    }

    /// Lets `seconds` pass, and returns the delays within them after which a standstill would have ended the lease.
    private func fatalDelays(from course: inout UpkeepCourse, over seconds: Double, standstill: Double) -> [Double] {
        let begin = course.now
        defer { course.pass(until: begin + seconds) }
        return stride(from: 0, to: seconds, by: 0.03).filter { delay in
            course.pass(until: begin + delay)
            var stalled = course
            stalled.standStill(for: standstill)
            stalled.pass(for: 6)
            return stalled.lost != nil
        }
    }
}
