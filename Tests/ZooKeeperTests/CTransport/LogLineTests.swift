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
}
#endif
