import Testing

@testable import ZooKeeper

@Suite struct HandshakePolicyTests {
    private struct Harness {
        var policy = HandshakePolicy()
        let start = Uptime.now

        init(hasConnected: Bool) { if hasConnected { policy.recordSuccess() } }

        mutating func fail(
            _ server: String, _ failure: ConnectionFailure, renewed: Bool = false, after seconds: Int = 0
        ) -> ZooKeeperError.Code? {
            var failure = failure
            failure.server = server
            return policy.record(
                failure, renewedSession: renewed, at: start + .seconds(seconds), untried: ["10.0.0.1:1", "::1:1"],
                sessionTimeout: .seconds(12))
        }
    }

    private let first = "10.0.0.1:1"
    private let second = "[::1]:1"

    @Test func newSessionEndsOnceEveryServerHasFailed() {
        var harness = Harness(hasConnected: false)
        #expect(harness.fail(first, .tls("expired")) == nil)
        #expect(harness.fail(first, .tls("expired")) == nil)
        #expect(harness.fail(second, .timedOut) == .tlsFailed)
    }

    /// A proxy whose server is still starting closes connections just like a port without TLS.
    @Test func ambiguousFailureEndsNewSessionOnlyIfItPersists() {
        var harness = Harness(hasConnected: false)
        let closed = ConnectionFailure(code: .tlsFailed, mayBeTemporary: true)
        #expect(harness.fail(first, closed) == nil)
        #expect(harness.fail(second, closed, after: 1) == nil)
        #expect(harness.fail(first, closed, after: 2) == .tlsFailed)
    }

    @Test func ordinaryOutageNeverEndsSession() {
        for hasConnected in [false, true] {
            var harness = Harness(hasConnected: hasConnected)
            #expect(harness.fail(first, .closed) == nil)
            #expect(harness.fail(second, .timedOut, after: 1000) == nil)
        }
    }

    /// Neither failure renews the session, so it cannot keep a lock, and may still be resumed.
    @Test func establishedSessionSurvivesTLSFailuresAndMissingTicket() {
        var harness = Harness(hasConnected: true)
        #expect(harness.fail(first, .tls("expired")) == nil)
        #expect(harness.fail(second, .sasl("no ticket"), after: 1000) == nil)
    }

    @Test func establishedSessionEndsOnceRejectedAndNoServerIsLeft() {
        var harness = Harness(hasConnected: true)
        #expect(harness.fail(first, .sasl("rejected"), renewed: true) == nil)
        #expect(harness.fail(second, .closed) == .authenticationFailed)
    }

    @Test func interruptedExchangesEndSessionAfterHalfTheTimeout() {
        var harness = Harness(hasConnected: true)
        #expect(harness.fail(first, .closed, renewed: true) == nil)
        #expect(harness.fail(second, .closed, renewed: true, after: 5) == nil)
        #expect(harness.fail(first, .closed, renewed: true, after: 6) == .authenticationFailed)
    }

    @Test func successfulConnectionClearsEarlierFailures() {
        var harness = Harness(hasConnected: true)
        #expect(harness.fail(first, .sasl("rejected"), renewed: true) == nil)
        harness.policy.recordSuccess()
        #expect(harness.fail(second, .sasl("rejected"), renewed: true, after: 100) == nil)
    }
}
