#if CTransport || !NIOTransport
import Logging
import Testing

@testable import ZooKeeper

@Suite struct ConnectionFailureTests {
    private static func line(_ server: String, errno: String) -> String {
        "2026-01-31 12:00:00,000:71(0x7f12):ZOO_ERROR@check_events@3019: Socket \(server) zk retcode=-4, "
            + "errno=\(errno): failed while receiving a server response"
    }

    @Test func onlyRoutineWarningsOfTheCClientAreLoweredToDebug() {
        #expect(LogLine.level(of: Self.line("10.0.0.1:2181", errno: "112(Host is down)")) == .debug)
        #expect(LogLine.level(of: "ZOO_WARN@zookeeper_interest@2532: Exceeded deadline by 300ms") == .debug)
        #expect(LogLine.level(of: "ZOO_ERROR@resolve_hosts@811: out of memory") == .warning)
    }
}
#endif
