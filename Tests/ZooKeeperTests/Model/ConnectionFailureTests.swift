import Testing

@testable import ZooKeeper

#if canImport(Glibc)
import Glibc
#elseif canImport(Musl)
import Musl
#else
import Darwin
#endif

@Suite struct ConnectionFailureTests {
    @Test(arguments: [EHOSTDOWN, EHOSTUNREACH, ECONNREFUSED])
    func unreachableServerIsNotReportedAsClosingTheConnection(number: Int32) {
        let failure = ConnectionFailure(number: number)
        #expect(failure != .closed)
        #expect(!failure.isClosedByServer)
        #expect(failure.reason == String(cString: strerror(number)))
    }

    @Test(arguments: [ConnectionFailure.closed, .init(number: ECONNRESET), .init(number: EPIPE)])
    func closedConnectionIsRecognizedWithAndWithoutTLS(failure: ConnectionFailure) {
        #expect(failure.reason == "the server closed the connection")
        #expect(failure.isClosedByServer && !failure.isUnansweredHandshake)
        #expect(failure.asUnansweredHandshake.isClosedByServer)
        #expect(failure.asUnansweredHandshake.isUnansweredHandshake)
    }
}
