#if MetricsSupport
import CoreMetrics
import MetricsTestKit
import TestSupport
import Testing

@testable import ZooKeeper

@Suite(.lightweight) struct FailoverReportTests {
    @Test func movedSessionIsTakenBackAndReportedOnce() async throws {
        try await SharedServer.withRoot { configuration in
            let (lines, metrics) = (Recorder<String>(), TestMetrics())
            let client = try withMetricsFactory(metrics) { try ZooKeeperClient(configuration.logging(to: lines)) }
            try await client.keeper.firstConnection()
            let (session, states) = (try #require(client.keeper.currentSession), client.states)
            let details = RequestTable.Details(.sync(.root), deadline: .firm(after: .zero), isSent: true)
            session.completeFailedRequest(TransportError(status: ProtocolStatus.sessionMoved), details, nil)
            _ = await first(of: states) { $0 == .suspended }
            _ = await first(of: states) { $0 == .connected }
            #expect(client.keeper.currentSession === session)
            await client.close()
            await flushLog()
            #expect(lines.all.count { $0.contains("session_moved") } == 1, "\(lines.all)")
            #expect(try metrics.expectCounter("zookeeper.failovers", [("reason", "session_moved")]).totalValue == 1)
        }
    }
}
#endif
