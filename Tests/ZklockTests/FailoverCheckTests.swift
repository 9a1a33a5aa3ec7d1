import Testing

@testable import zklock

@Suite struct FailoverCheckTests {
    private func member(tick: Double, syncLimit: Int, initLimit: Int = 10) -> ServerTiming {
        var server = ServerTiming(
            name: "zk1:2181", reportedTick: .seconds(tick), timeouts: .seconds(4) ... .seconds(40))
        (server.syncTimeout, server.initTimeout) = (.seconds(tick) * syncLimit, .seconds(tick) * initLimit)
        return server
    }

    private func findings(
        _ servers: ServerTiming..., handshake: Double = 0.01, timeout: Int? = nil, copies: Int = 3, missing: Int = 0,
        tick: Double? = nil
    ) -> [String] {
        let servers = servers.flatMap { repeatElement($0, count: copies) }
        let holders = [
            FailoverCheck.Holder(name: "an application", sessionTimeout: .seconds(timeout ?? 12)),
            FailoverCheck.Holder(name: "zklock", sessionTimeout: .seconds(timeout ?? 15), killAfter: .seconds(2)),
        ]
        return FailoverCheck(
            servers: servers, listedCount: servers.count + missing, holders: holders, handshake: .seconds(handshake),
            write: .seconds(handshake / 6), configuredTick: tick.map { .seconds($0) }
        )
        .findings.map(\.text)
    }

    @Test func shippedSettingsPassForBothHolders() {
        #expect(findings(member(tick: 0.5, syncLimit: 3), handshake: 0.1).map { $0.prefix(2) } == ["ok", "ok"])
    }

    @Test func sampleConfigurationGetsSettingsThatKeepItsOtherLimits() {
        let texts = findings(member(tick: 0.5, syncLimit: 3), member(tick: 2, syncLimit: 5))
        #expect(texts[0].hasPrefix("ok") && texts[1].hasPrefix("hmm") && !texts[1].contains("; also"))
        #expect(
            texts[1].contains(
                "set tickTime=500, syncLimit=3, initLimit=40, minSessionTimeout=4000, maxSessionTimeout=40000 on"))
    }

    @Test func sampleConfigurationGetsClientSettingsFirst() {
        var server = member(tick: 2, syncLimit: 5)
        let settings = "use --session-timeout 30s --tick-time 2000ms"
        #expect(findings(server)[1].contains("→ without changing the servers, \(settings)"))
        #expect(findings(server)[1].contains("keeps its locks for 30s"))
        #expect(findings(server, timeout: 30, tick: 2).allSatisfy { $0.hasPrefix("ok") })
        server.timeouts = .seconds(4) ... .seconds(15)
        #expect(findings(server)[1].contains("(no session timeout that these servers grant"))
        let withoutConf = ServerTiming(name: "zk1:2181", timeouts: .seconds(4) ... .seconds(40))
        #expect(findings(withoutConf)[1].contains("syncLimit=5, \(settings)"))
    }

    @Test func longSyncLimitPassesOnlyIfTheHoldersKnowTheTick() {
        let server = member(tick: 0.5, syncLimit: 8)
        #expect(findings(server, handshake: 0.1, tick: 0.5).map { $0.prefix(2) } == ["ok", "ok"])
        #expect(findings(server, tick: 3)[1].hasPrefix("hmm"))
        let text = findings(server)[1]
        #expect(text.hasPrefix("hmm") && text.contains("--tick-time 500ms") && text.contains("or set syncLimit=3"))
        #expect(findings(member(tick: 2, syncLimit: 5), tick: 2)[1].contains("set tickTime=500"))
    }

    @Test func slowHandshakeWithAKnownTickGetsATimeoutThatKeepsTheLongSyncLimit() throws {
        let server = member(tick: 0.5, syncLimit: 8)
        let text = findings(server, handshake: 0.9, tick: 0.5)[1]
        #expect(!text.contains("syncLimit="))
        let timeout = try #require(text.firstMatch(of: /--session-timeout (\d+)s/).flatMap { Int($0.1) })
        #expect(findings(server, handshake: 0.9, timeout: timeout, tick: 0.5).allSatisfy { $0.hasPrefix("ok") })
    }

    @Test func shortTickNeedsOnlyANewSyncLimit() {
        #expect(findings(member(tick: 0.25, syncLimit: 40))[1].contains("set syncLimit=6 on"))
    }

    @Test func warningNamesOnlyTheHoldersAtRisk() {
        let text = findings(member(tick: 0.5, syncLimit: 3), timeout: 12)[1]
        #expect(
            text.hasPrefix("hmm  zklock (session timeout 12.0 s) can lose")
                && text.contains("applications need no change"))
    }

    @Test(arguments: [0.3, 0.9, 2, 10]) func advisedTimeoutRemovesTheWarnings(handshake: Double) throws {
        let server = member(tick: 0.5, syncLimit: 3)
        let advised = findings(server, handshake: handshake).compactMap {
            $0.firstMatch(of: /--session-timeout (\d+)s/).flatMap { Int($0.1) }
        }
        let timeout = try #require(advised.first)
        #expect(Set(advised) == [timeout])
        #expect(findings(server, handshake: handshake, timeout: timeout).allSatisfy { $0.hasPrefix("ok") })
        #expect(findings(server, handshake: handshake).joined().contains("maxSessionTimeout") == (timeout > 40))
    }

    @Test func ensembleIsNotApprovedWithoutItsOtherMembers() {
        let server = member(tick: 0.5, syncLimit: 3)
        #expect(findings(server, copies: 1).map { $0.hasPrefix("hmm  only one server is listed") } == [true])
        #expect(findings(server, copies: 2, missing: 1) == [FailoverCheck.unknown.text])
    }

    @Test func largeDataSetNeedsALongerSessionTimeout() {
        var server = member(tick: 0.5, syncLimit: 3)
        server.znodeCount = 1_500_000
        let text = findings(server)[1]
        #expect(text.hasPrefix("hmm  an application") && text.contains("1500000 znodes") && text.contains("timeout 2"))
    }

    @Test func veryShortSyncLimitIsReported() {
        #expect(findings(member(tick: 0.1, syncLimit: 2))[1].contains("raise syncLimit"))
    }

    @Test func unknownSyncLimitIsNotApproved() {
        #expect(findings(ServerTiming(name: "zk1:2181"))[1].hasPrefix("hmm  cannot check"))
    }

    @Test func singleStandaloneServerHasNoFailover() {
        var server = ServerTiming(name: "zk1:2181")
        server.isStandalone = true
        #expect(findings(server, copies: 1) == [] && findings(server).count == 1)
    }
}
