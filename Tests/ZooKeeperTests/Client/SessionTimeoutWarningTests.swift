import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper

@Suite(.lightweight) struct SessionTimeoutWarningTests {
    @Test func onlyATimeoutBelowTwoTicksGetsAWarning() {
        let configuration = ZooKeeperClient.Configuration(servers: "zk1:2181", tickTime: .seconds(3))
        #expect(configuration.warning(forNegotiatedTimeout: .seconds(6)) == nil)
        #expect(configuration.warning(forNegotiatedTimeout: .seconds(5))?.contains("minSessionTimeout") == true)
    }

    @Test(arguments: [nil, Duration.seconds(3)]) func timeoutRaisedToTwoTicksGetsNoWarning(tickTime: Duration?)
        async throws
    {
        let lines = Recorder<String>()
        var configuration = MemoryEnsemble.testConfiguration.with(sessionTimeout: .seconds(4)).logging(to: lines)
        configuration.tickTime = tickTime
        try await MemoryEnsemble(tickTime: .seconds(3)).with(configuration) { client in
            #expect(client.sessionTimeout == .seconds(6))
        }
        await flushLog()
        #expect(!lines.all.contains { $0.contains("ticks") }, "\(lines.all)")
    }

    @Test(arguments: [nil, Duration.seconds(3)]) func loweredTimeoutIsNotLoggedInMemory(tickTime: Duration?)
        async throws
    {
        let lines = Recorder<String>()
        var configuration = MemoryEnsemble.testConfiguration.with(sessionTimeout: .seconds(600)).logging(to: lines)
        configuration.tickTime = tickTime
        try await MemoryEnsemble(tickTime: .milliseconds(500)).with(configuration) {
            #expect($0.sessionTimeout == .seconds(10))
        }
        await flushLog()
        #expect(!lines.all.contains { $0.contains("maxSessionTimeout") })
    }
}
