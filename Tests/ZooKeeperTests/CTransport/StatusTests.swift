import Testing

@testable import ZooKeeper

@Suite struct StatusTests {
    /// A 3.8.0 server was observed to return this status for a read while it was expiring the session.
    @Test func unknownSessionStatusMapsToSessionExpired() {
        #expect(Refusal(status: -12).code == .sessionExpired)
    }

    @Test func unrecognizedStatusIsPreserved() {
        #expect(Refusal(status: -199) == Refusal(code: .server(-199), mayBeExecuted: false))
        #expect(Refusal(status: -42) == Refusal(code: .server(-42), mayBeExecuted: true))
    }
}
