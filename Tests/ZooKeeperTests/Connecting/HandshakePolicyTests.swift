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
                failure, renewedSession: renewed, at: start + .seconds(seconds),
                untried: ["10.0.0.1:1", "[::1]:1"].map { ServerRoute(address: $0) },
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

    @Test func newSessionEndsOnlyWhenEveryNameOfAnAddressHasFailed() {
        var policy = HandshakePolicy()
        let routes = ["a", "b"].map { ServerRoute(address: first, name: $0) }
        let codes = [routes[0], routes[0], routes[1]].map {
            policy.record(
                ConnectionFailure.tls("").on($0), renewedSession: false, at: .now, untried: routes,
                sessionTimeout: .seconds(1))
        }
        #expect(codes == [nil, nil, .tlsFailed])
    }

    @Test func newSessionWaitsForAServerThatClosesTheHandshake() {
        var (harness, unanswered) = (Harness(hasConnected: false), ConnectionFailure.closed)
        unanswered.explanation = "no response to the handshake"
        #expect(harness.fail(first, unanswered) == nil)
        #expect(harness.fail(second, .tls("expired"), after: 100) == nil)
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
