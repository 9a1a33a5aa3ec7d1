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

    /// A session of twelve seconds that is never cut off, and asks when its upkeep says so.
    private struct Course {
        var upkeep: Session.Upkeep
        let start = Uptime.now
        var now = 0.0
        /// When a holder was told to stop.
        var lost: Double?

        init(stopMargin: Duration? = nil) {
            var settings = Session.LeaseSettings()
            settings.stopMargin = stopMargin
            upkeep = Session.Upkeep(settings, timeout: .seconds(12))
            upkeep.clock.sawNoConnection(at: start)
            upkeep.connected(timeout: .seconds(12))
            upkeep.lastQuestion = start
        }

        func at(_ seconds: Double) -> Uptime { start + .seconds(seconds) }

        mutating func pass(until end: Double) {
            while true {
                let due = max(now, upkeep.nextQuestion.map { ($0 - start) / .seconds(1) } ?? now)
                if let deadline = upkeep.deadline, deadline <= at(min(due, end)) { lost = lost ?? min(due, end) }
                guard due < end else { break }
                now = due
                upkeep.lastQuestion = at(due)
                let isProof = upkeep.provenNodes.count > 0
                if isProof { upkeep.lastProof = at(due) }
                answer(isProof: isProof)
            }
            now = end
        }

        mutating func write() { answer(isProof: true) }

        /// The connection falls silent, and the next one comes so much later.
        mutating func reconnect(after silence: Double) {
            now += silence
            upkeep.clock.disconnected()
            upkeep.connected(timeout: .seconds(12))
            upkeep.lastProof = at(now)
            write()
        }

        /// The servers answer a holder's proof only after so many seconds.
        mutating func standStill(for seconds: Double) {
            let end = now + seconds
            if let deadline = upkeep.deadline, deadline <= at(end) { lost = lost ?? end }
            let due = max(at(now), upkeep.nextQuestion ?? start)
            if due < at(end) {
                (upkeep.lastQuestion, upkeep.lastProof) = (due, due)
                upkeep.answered(from: due, to: at(end), isProof: true)
            }
            now = end
        }

        private mutating func answer(isProof: Bool) {
            upkeep.answered(from: at(now), to: at(now + 0.01), isProof: isProof)
            now += 0.01
        }

        /// Whether something may begin at once.
        var mayBegin: Bool { upkeep.standing.isValid(at: at(now)) }

        mutating func provenNode(isHeld: Bool) -> Session.ProvenNodeID {
            var provenNode = Session.ProvenNode(node: .root)
            if isHeld { provenNode.onEnd = { _ in } }
            return upkeep.add(provenNode)
        }
    }

    /// Two locks that were held briefly, and nothing for a while.
    private func idle(for halvesOfASecond: Int) -> Course {
        var course = Course()
        for time in [0.1, 13.2, 14.4] {
            course.pass(until: time)
            course.write()
        }
        course.pass(until: 14.4 + Double(halvesOfASecond) / 2)
        return course
    }

    /// Found as a free lock that took a twelfth of the timeout, 1.7 s, whenever the session had written some half a timeout before. And as well for
    /// whoever waited all that time, and is next in line only now.
    @Test(arguments: 1...26, [false, true])
    func oneWriteMakesAnIdleSessionGoodForALock(halvesOfASecond: Int, isNextInLine: Bool) {
        var course = idle(for: halvesOfASecond)
        if isNextInLine { _ = course.provenNode(isHeld: false) }
        course.write()
        #expect(course.mayBegin)
    }

    /// A write that comes soon after the grant is no proof apart, and must not put that off: the lease would end first.
    @Test(arguments: 1...26, 1...20)
    func whatIsHeldStaysSoAndMoreMayBeginWhateverElseIsWritten(halvesOfASecond: Int, tenthsOfASecond: Int) {
        var course = idle(for: halvesOfASecond)
        course.write()
        _ = course.provenNode(isHeld: true)
        course.pass(until: course.now + Double(tenthsOfASecond) / 10)
        course.write()
        #expect(course.mayBegin)
        _ = course.provenNode(isHeld: true)
        course.pass(until: course.now + 30)
        #expect(course.lost == nil)
        #expect(course.mayBegin)
    }

    /// A reader proves nothing while it waits, and may begin with the last of the lease that its entry gave.
    @Test(arguments: 20...24) func aWriteAfterALateGrantDoesNotPutOffTheProof(halvesOfASecond: Int) {
        var waiting = idle(for: halvesOfASecond)
        waiting.write()
        var losses = 0
        #expect(waiting.mayBegin)
        while waiting.mayBegin {
            for tenthsOfASecond in 1...20 {
                var course = waiting
                _ = course.provenNode(isHeld: true)
                course.pass(until: course.now + Double(tenthsOfASecond) / 10)
                course.write()
                course.pass(until: course.now + 12)
                if course.lost != nil { losses += 1 }
            }
            waiting.pass(until: waiting.now + 0.1)
        }
        #expect(losses == 0)
    }

    /// Weaker evidence is for those who begin: it does not stretch what somebody counts on.
    @Test func whatIsHeldIsNotStretchedByOneProof() {
        var course = idle(for: 13)
        let held = course.upkeep.clock.validUntil
        _ = course.provenNode(isHeld: true)
        course.write()
        #expect(course.upkeep.clock.validUntil == held)
    }

    /// Found as `zklock run` that lost its lock several seconds after it was connected again, while all was well: it needs a fifth of the timeout to
    /// end a command, and the margin is a quarter then.
    @Test(arguments: 0...7) func whatIsHeldStaysSoAfterAReconnect(halvesOfASecond: Int) {
        var course = Course(stopMargin: .seconds(3))
        course.pass(until: 5)
        course.write()
        _ = course.provenNode(isHeld: true)
        course.pass(until: 20)
        // Just after a proof, so that as much time as possible is lost.
        let silence = Double(halvesOfASecond) / 2
        course.reconnect(after: silence)
        course.pass(until: course.now + 30)
        #expect(course.lost == nil, "silent for \(silence) s of 12")
    }

    /// A quarter of the session timeout from an age of a tenth of it, and an eighth until then.
    @Test(arguments: 1...26) func aLeaseSurvivesAStandstillWheneverItBegins(halvesOfASecond: Int) {
        var course = idle(for: halvesOfASecond)
        course.write()
        _ = course.provenNode(isHeld: true)
        let grant = course.now
        for tenthsOfASecond in 0..<120 {
            course.pass(until: grant + Double(tenthsOfASecond) / 10)
            var stalled = course
            stalled.standStill(for: tenthsOfASecond < 12 ? 1.5 : 3)
            stalled.pass(until: stalled.now + 12)
            #expect(stalled.lost == nil, "at an age of \(tenthsOfASecond) tenths of a second")
        }
    }
}
