import Testing

@testable import zklock

@Suite struct TimeoutCheckTests {
    private func server(tick: Double? = nil, _ timeouts: ClosedRange<Double>? = nil) -> ServerTiming {
        ServerTiming(
            name: "zk1:2181", reportedTick: tick.map { .seconds($0) },
            timeouts: timeouts.map { Duration.seconds($0.lowerBound)...Duration.seconds($0.upperBound) })
    }

    private func verdict(_ timeout: Double, _ servers: ServerTiming..., worstWrite: Duration = .zero) -> String {
        TimeoutCheck(servers: servers)
            .finding(granted: .seconds(timeout), requested: .seconds(timeout), worstWrite: worstWrite).text
    }

    private func findings(_ servers: ServerTiming...) -> String {
        TimeoutCheck(servers: servers).findings.map(\.text).joined()
    }

    @Test func tickIsInferredOnlyFromDefaultLimits() {
        #expect(server(6...60).tick == .seconds(3))
        #expect(server(4...60).tick == nil)
        #expect(server().tick == nil)
        #expect(server(tick: 3, 4...40).tick == .seconds(3))
    }

    @Test func onlyATimeoutBelowTwoTicksIsAnError() {
        let short = verdict(10, server(tick: 6, 1...60))
        #expect(short.hasPrefix("BAD") && short.contains("--session-timeout 12s"))
        #expect(verdict(12, server(12...120)).hasPrefix("ok   session timeout 12.0 s; 12.0 s would be enough"))
        #expect(verdict(12, server(tick: 2), server(tick: 7), server()).hasPrefix("BAD"))
    }

    @Test func timeoutOfTwoTicksGetsAdviceIfAnElectionOutlastsIt() {
        let text = verdict(6, server(6...60))
        #expect(text.hasPrefix("hmm") && text.contains("leader election") && text.contains("--session-timeout 10s"))
    }

    @Test func configuredTickBelowThatOfAnyServerIsAnError() {
        func verdict(_ servers: ServerTiming...) -> String {
            TimeoutCheck(servers: servers).finding(configuredTick: .milliseconds(500)).text
        }
        let mixed = verdict(server(tick: 0.5), server(tick: 2), server())
        #expect(mixed.hasPrefix("BAD") && mixed.contains("--tick-time 2000ms") && !mixed.contains("conf command"))
        let inferred = verdict(server(4...40))
        #expect(inferred.hasPrefix("BAD") && inferred.contains("conf command"))
        #expect(verdict(server(tick: 0.5)).hasPrefix("ok") && verdict(server(tick: 0.2)).hasPrefix("ok"))
        #expect(verdict(server(tick: 0.5), server()).hasPrefix("hmm") && verdict().hasPrefix("hmm"))
    }

    @Test func recommendationIsNeverBelowTwoTicks() {
        #expect(verdict(12, server(tick: 6.2)).contains("--session-timeout 13s"))
        #expect(verdict(60, server(tick: 10)).contains("20.0 s would be enough"))
        #expect(verdict(12, server(tick: 2), worstWrite: .milliseconds(500)).contains("--session-timeout 25s"))
        #expect(verdict(8, server(tick: 6, 6...8)).contains("maxSessionTimeout to at least 12000,"))
        #expect(verdict(400, server(tick: 400)).contains("lower tickTime"))
    }

    @Test func tickAboveHalfOfTheLongestTimeoutCanOnlyBeLowered() {
        let check = TimeoutCheck(servers: [server(tick: 302, 302...302)])
        let all = check.findings + [check.finding(configuredTick: .seconds(1))]
        let failures = all.map(\.text).filter { $0.hasPrefix("BAD") }
        #expect(failures.count == 2)
        for text in failures {
            #expect(text.contains("lower tickTime on all members, because clients can request"), "\(text)")
            #expect(!text.contains("604") && !text.contains("--tick-time"), "\(text)")
        }
    }

    @Test func unknownTickGetsOneHint() {
        #expect(findings(server(4...60)).hasPrefix("hmm  the tick of zk1:2181 is unknown"))
        #expect(verdict(30, server(4...60)).hasPrefix("ok") && verdict(5, server(4...60)).contains("leader election"))
    }

    @Test func timeoutRaisedBeyondTenMinutesGetsAHint() {
        #expect(verdict(1800, server(tick: 2, 1800...1800)).contains("minSessionTimeout"))
        #expect(findings(server(tick: 2, 1800...1800)).hasPrefix("ok"))
    }

    @Test func observerGetsAHintBelowSixTicks() {
        var observer = server(tick: 3)
        observer.isObserver = true
        #expect(verdict(12, observer).contains("--session-timeout 18s"))
        #expect(verdict(18, observer).hasPrefix("ok"))
    }

    @Test func unsuitableServerSettingsAreReported() {
        #expect(findings(server(tick: 3)) == "ok   the servers' tick is 3.0 s\n")
        #expect(findings(server(tick: 10)).hasPrefix("ok"))
        #expect(findings(server(tick: 2), server(tick: 1)).contains("same tickTime"))
        #expect(findings(server(tick: 6, 6...8)).hasPrefix("BAD  zk1:2181 has a maximum session timeout of 8.0 s"))
        #expect(findings(server(7200...7200)).hasPrefix("BAD  zk1:2181 has a minimum session timeout of 2 h"))
    }
}
