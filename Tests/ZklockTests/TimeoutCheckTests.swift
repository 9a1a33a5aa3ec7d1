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

    @Test func timeoutBelowFourTicksIsAnError() {
        let stock = verdict(10, server(6...60))
        #expect(stock.hasPrefix("BAD") && stock.contains("--session-timeout 12s"))
        #expect(verdict(12, server(6...60)).hasPrefix("ok   session timeout 12.0 s; 12.0 s would be enough"))
        #expect(verdict(12, server(tick: 2), server(tick: 5), server()).hasPrefix("BAD"))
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

    @Test func recommendationIsNeverBelowFourTicks() {
        #expect(verdict(12, server(tick: 3.1)).contains("--session-timeout 13s"))
        #expect(verdict(60, server(tick: 10)).contains("40.0 s would be enough"))
        #expect(verdict(12, server(tick: 2), worstWrite: .milliseconds(500)).contains("--session-timeout 25s"))
        #expect(verdict(8, server(tick: 3, 6...8)).contains("maxSessionTimeout to at least 12000,"))
        #expect(verdict(400, server(tick: 200)).contains("lower tickTime"))
    }

    @Test func tickAboveAQuarterOfTheLongestTimeoutCanOnlyBeLowered() {
        let check = TimeoutCheck(servers: [server(tick: 151, 302...302)])
        let all = check.findings + [check.finding(configuredTick: .seconds(1))]
        #expect(all.count == 3)
        for text in all.map(\.text) {
            #expect(text.contains("lower tickTime on all members, because clients can request"), "\(text)")
            #expect(!text.contains("604") && !text.contains("--tick-time"), "\(text)")
        }
        #expect(findings(server(tick: 150)).contains("use at least 600s"))
    }

    @Test func unknownTickIsNeitherApprovedNorGivenARecommendation() {
        for text in [verdict(30, server(4...60)), verdict(5, server(4...60)), verdict(30, server(tick: 2), server())] {
            #expect(text.hasPrefix("hmm") && text.contains("tick is unknown") && !text.contains("--session-timeout"))
        }
        #expect(verdict(30).hasPrefix("hmm"))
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
        #expect(findings(server(tick: 4)).contains("at least 16s"))
        #expect(findings(server(tick: 2), server(tick: 1)).contains("same tickTime"))
        #expect(findings(server(tick: 3, 6...8)).hasPrefix("BAD  zk1:2181 has a maximum session timeout of 8.0 s"))
        #expect(findings(server(7200...7200)).hasPrefix("BAD  zk1:2181 has a minimum session timeout of 2 h"))
    }
}
