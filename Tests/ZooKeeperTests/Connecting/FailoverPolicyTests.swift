import Testing

@testable import ZooKeeper

/// Times are in milliseconds since a heartbeat was sent.
@Suite struct FailoverPolicyTests {
    private struct Outcome: Equatable {
        var probes: [Int] = []
        var move: Int?
    }

    /// - Parameters:
    ///   - responses: When the session's own server responds. The last response is that of the heartbeat.
    ///   - connectsAt: When the other servers start to accept temporary sessions.
    ///   - commit: Returns when a commit that a temporary session sends at the given time completes, or `nil` if it fails.
    private func run(
        available: Int = 3400, responses: [Int] = [8000], connectsAt: Int = 0, commit: (Int) -> Int? = { $0 + 10 }
    ) -> Outcome {
        func instant(_ time: Int) -> Uptime { .origin + .milliseconds(time) }
        var (policy, outcome, now, pending) = (FailoverPolicy(jitter: 0), Outcome(), 0, Int?.none)
        var isTemporaryOpen = false
        while true {
            let silence = Session.Silence(
                start: instant(responses.last { $0 <= now } ?? 0), deadline: instant(available), timeout: .seconds(12))
            let isSilent = outcome.move == nil && responses.contains { $0 > now }
            switch policy.nextAction(at: instant(now), during: isSilent ? silence : nil) {
            case .openTemporary:
                #expect(!isTemporaryOpen)
                isTemporaryOpen = true
                outcome.probes.append(now)
                pending = max(now, connectsAt)
            case .commitOnTemporary:
                pending = commit(now)
                if pending == nil { policy.recordTemporaryFailure() }
            case .closeTemporary: (pending, isTemporaryOpen) = (nil, false)
            case .move: outcome.move = now
            case .wait(let due?):
                now = min(max(now + 1, Int((due - .origin).milliseconds)), pending ?? .max)
                if now == pending, pending.take() != nil {
                    policy.recordCommit(at: instant(now))
                    policy.recordConnection()
                }
            case .wait(nil):
                #expect(!isTemporaryOpen)
                return outcome
            }
        }
    }

    @Test(arguments: [2200, 3400]) func stalledServerIsLeftAfterHalfOfTheAvailableTime(available: Int) {
        #expect(run(available: available) == Outcome(probes: [available / 4], move: available / 2 + 10))
    }

    @Test func sessionWithoutHoldersMovesOnTimeButOnlyOncePerTimeout() {
        func time(_ seconds: Double) -> Uptime { .origin + .seconds(seconds) }
        var policy = FailoverPolicy(jitter: 0)
        var silence = Session.Silence(start: time(0), deadline: nil, timeout: .seconds(12))
        func action(at seconds: Double) -> FailoverPolicy.Action {
            policy.nextAction(at: time(seconds), during: silence)
        }
        // The silence is noticed half a second late.
        #expect(action(at: 1.5) == .openTemporary(limit: .seconds(1), isRetry: false))
        policy.recordConnection()
        for seconds in [1.5, 2] {
            #expect(action(at: seconds) == .commitOnTemporary)
            policy.recordCommit(at: time(seconds))
        }
        #expect([action(at: 2), action(at: 2)] == [.move, .closeTemporary])
        silence.start = time(2)
        #expect(action(at: 4) == .wait(until: time(14)))
        silence.deadline = time(6)
        #expect(action(at: 4) == .openTemporary(limit: .seconds(1), isRetry: false))
    }

    @Test func promptHeartbeatCausesNoProbe() { #expect(run(responses: [800]) == Outcome()) }

    @Test func slowServerIsKept() { #expect(run(responses: [1700]).move == nil) }

    @Test func backlogThatKeepsProducingResponsesCausesNoProbe() {
        #expect(run(responses: Array(stride(from: 300, to: 6000, by: 300))) == Outcome())
    }

    @Test func pauseOfAllServersCausesOneProbeAndNoMoveEvenIfOursResumesLast() {
        for pause in stride(from: 500, through: 7000, by: 50) {
            #expect(run(responses: [pause + 400], connectsAt: pause) == Outcome(probes: [850]), "\(pause)")
        }
    }

    @Test func probeThatConnectsButDoesNotCommitIsReplacedInTime() {
        #expect(run { $0 < 1000 ? 60_000 : $0 + 10 } == Outcome(probes: [850, 1700], move: 2560))
    }

    @Test func slowEnsembleSoonGetsOnlyTwoProbesPerSessionTimeout() {
        let responses = Array(stride(from: 1200, through: 24_000, by: 1200))
        #expect(
            run(available: 60_000, responses: responses) { $0 + 1200 }.probes == [1000, 2200, 8200, 14_200, 20_200])
    }

    @Test func stallAfterOneSlowResponseIsProbedOnTime() {
        #expect(
            run(available: 60_000, responses: [1001, 8000], connectsAt: 1002)
                == Outcome(probes: [1000, 2001], move: 3011))
    }

    @Test func slowHandshakeLeavesTimeForAnother() throws {
        #expect(try #require(run(connectsAt: 850 + 1000).move) + 1000 < 3400)
    }

    @Test func failedProbesAreRepeatedAtIntervals() {
        #expect(run { $0 < 1500 ? nil : $0 + 10 } == Outcome(probes: [850, 1275, 1700], move: 2560))
    }
}
