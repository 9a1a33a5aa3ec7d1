#if CTransport || !NIOTransport
import Logging
import Testing

@testable import ZooKeeper

@Suite struct LogLineTests {
    @Test func cClientLineIsParsedIntoLevelFunctionAndMessage() {
        let line = LogLine(
            "2026-01-31 12:00:00,000:71(0x7f12):ZOO_ERROR@handle_socket_error_msg@2576: Socket [127.0.0.1:1] zk retcode=-4: refused"
        )
        #expect(line.level == .debug)
        #expect(line.metadata["zookeeper.c-function"] == "handle_socket_error_msg")
        #expect(line.message == "Socket [127.0.0.1:1] zk retcode=-4: refused")
    }

    @Test func unrecognizedLineIsPreserved() {
        let line = LogLine("something else", suppressed: 3)
        #expect(line.level == .info)
        #expect(line.message == "something else")
        #expect(line.metadata["zookeeper.suppressed"] == "3")
    }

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
