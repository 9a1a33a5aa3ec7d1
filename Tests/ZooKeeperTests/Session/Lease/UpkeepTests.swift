import Testing

@testable import ZooKeeper

@Suite struct UpkeepTests {
    @Test func theStopMarginLeavesRoomInWhatTheServersAgreedTo() {
        var settings = Session.LeaseSettings()
        settings.stopMargin = .seconds(30)
        var upkeep = Session.Upkeep(settings, timeout: .seconds(120))
        #expect(upkeep.pace.stopMargin == .seconds(30))
        // As shipped, servers allow no more.
        upkeep.connected(timeout: .seconds(40))
        #expect(upkeep.pace.stopMargin == .seconds(10))
    }

    /// One that waited for most of its timeout, which reads alone have filled, comes to be next in line: the lease of its entry ends soon.
    @Test func aWaiterThatComesToBeNextInLineProvesAtOnceAndTwice() {
        let timeout = Duration.seconds(12)
        var upkeep = Session.Upkeep(Session.LeaseSettings(), timeout: timeout)
        let start = Uptime.now
        func at(_ seconds: Double) -> Uptime { start + .seconds(seconds) }
        upkeep.clock.sawNoConnection(at: start)
        upkeep.connected(timeout: timeout)
        upkeep.clock.answered(from: at(0.1), to: at(0.2), isProof: true)
        for read in 1...4 {
            upkeep.lastQuestion = at(2 * Double(read))
            upkeep.clock.answered(from: at(2 * Double(read)), to: at(2 * Double(read) + 0.1), isProof: false)
        }
        #expect(upkeep.nextQuestion == at(10))
        _ = upkeep.add(Session.ProvenNode(node: .root, onEnd: nil))
        let now = at(8.5)
        #expect(upkeep.nextQuestion.map { $0 <= now } ?? true)
        let before = upkeep.clock.validUntil
        upkeep.lastProof = now
        upkeep.clock.answered(from: now, to: at(8.6), isProof: true)
        #expect(upkeep.clock.validUntil == before)
        // Two proofs apart show more than the first alone.
        let second = upkeep.nextQuestion
        #expect(second.map { $0 > at(9.6) && $0 < at(9.8) } ?? false)
        upkeep.lastProof = at(9.7)
        upkeep.clock.answered(from: at(9.7), to: at(9.8), isProof: true)
        #expect(upkeep.clock.validUntil.map { $0 > at(15.9) } ?? false)
        // From here on they are a sixth of the timeout apart.
        #expect(upkeep.isFresh)
        #expect(upkeep.nextQuestion == at(11.7))
    }

    /// Found as a free lock that took a twelfth of the timeout, 1.7 s, whenever the session had written some half a timeout before. And as well for
    /// whoever waited all that time, and is next in line only now.
    @Test(arguments: 1...26, [false, true])
    func oneWriteMakesAnIdleSessionGoodForALock(halvesOfASecond: Int, isNextInLine: Bool) {
        var course = UpkeepCourse(idleFor: Double(halvesOfASecond) / 2)
        if isNextInLine { course.addNode(isHeld: false) }
        course.write()
        #expect(course.mayBegin)
    }

    /// A write that comes soon after the grant is no proof apart, and must not put that off: the lease would end first.
    @Test(arguments: 1...26, 1...20)
    func whatIsHeldStaysSoAndMoreMayBeginWhateverElseIsWritten(halvesOfASecond: Int, tenthsOfASecond: Int) {
        var course = UpkeepCourse(idleFor: Double(halvesOfASecond) / 2)
        course.write()
        course.addNode(isHeld: true)
        course.pass(for: Double(tenthsOfASecond) / 10)
        course.write()
        #expect(course.mayBegin)
        course.addNode(isHeld: true)
        course.pass(for: 30)
        #expect(course.lost == nil)
        #expect(course.mayBegin)
    }

    /// A reader proves nothing while it waits, and may begin with the last of the lease that its entry gave.
    @Test(arguments: 20...24) func aWriteAfterALateGrantDoesNotPutOffTheProof(halvesOfASecond: Int) {
        var waiting = UpkeepCourse(idleFor: Double(halvesOfASecond) / 2)
        waiting.write()
        var losses = 0
        #expect(waiting.mayBegin)
        while waiting.mayBegin {
            for tenthsOfASecond in 1...20 {
                var course = waiting
                course.addNode(isHeld: true)
                course.pass(for: Double(tenthsOfASecond) / 10)
                course.write()
                course.pass(for: 12)
                if course.lost != nil { losses += 1 }
            }
            waiting.pass(for: 0.1)
        }
        #expect(losses == 0)
    }

    /// Weaker evidence is for those who begin: it does not stretch what somebody counts on.
    @Test func whatIsHeldIsNotStretchedByOneProof() {
        var course = UpkeepCourse(idleFor: 6.5)
        let held = course.upkeep.clock.validUntil
        course.addNode(isHeld: true)
        course.write()
        #expect(course.upkeep.clock.validUntil == held)
    }

    /// Found as `zklock run` that lost its lock several seconds after it was connected again, while all was well: it needs a fifth of the timeout to
    /// end a command, and the margin is a quarter then.
    @Test(arguments: 0...7) func whatIsHeldStaysSoAfterAReconnect(halvesOfASecond: Int) {
        var course = UpkeepCourse(stopMargin: .seconds(3))
        course.pass(until: 5)
        course.write()
        course.addNode(isHeld: true)
        course.pass(until: 20)
        // Just after a proof, so that as much time as possible is lost.
        let silence = Double(halvesOfASecond) / 2
        course.reconnect(after: silence)
        // With this margin the longer silences are a loss by themselves. What counts begins with the first proof.
        course.pass(for: 0.02)
        course.lost = nil
        course.pass(for: 30)
        #expect(course.lost == nil, "silent for \(silence) s of 12")
    }
}
