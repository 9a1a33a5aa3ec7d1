import TestSupport
import Testing
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper

@Suite(.lightweight) struct UnansweredConnectionsTests {
    private let timeout = Duration.seconds(10)

    /// Each connection lasts for a random time, is followed by a random gap, and rarely gets a response.
    @Test(arguments: 1...50 as ClosedRange<UInt64>)
    func sessionIsAbandonedExactlyWhenHandshakesHaveKeptItForATimeout(seed: UInt64) {
        var (random, rule, now) = (SeededGenerator(seed: seed), UnansweredConnections(), Uptime.now)
        var keptSince: Uptime?
        for _ in 0..<200 {
            let gap: Duration = Int.random(in: 0..<10, using: &random) == 0 ? timeout * 2 : .milliseconds(100)
            now = now + gap
            let isFailedAttemptDecisive = rule.recordLoss(at: now, sessionTimeout: timeout)
            #expect(!isFailedAttemptDecisive)
            rule.recordHandshake(at: now, sessionTimeout: timeout)
            if gap > timeout, keptSince != nil { keptSince = now }
            let isHalfGone = keptSince.map { now - $0 >= timeout / 2 } ?? false
            #expect(rule.needsRequest(at: now, sessionTimeout: timeout) == isHalfGone)
            let hasResponse = Int.random(in: 0..<5, using: &random) == 0
            if hasResponse { rule.recordResponse() }
            now = now + .milliseconds(Int.random(in: 0...4000, using: &random))
            keptSince = hasResponse ? nil : keptSince ?? now
            let isAbandoned = rule.recordLoss(at: now, sessionTimeout: timeout)
            #expect(isAbandoned == keptSince.map { now - $0 >= timeout } ?? false)
        }
    }

    @Test func idleSessionSendsARequestBeforeItWouldBeAbandoned() async throws {
        let (transport, timeout) = (RecordingTransport(), Session.testTimeout)
        let session = try Session.connected(over: transport)
        defer { session.end(.closed) }
        session.core.withLock { _ = $0.unanswered.recordLoss(at: .now - timeout * 3 / 4, sessionTimeout: timeout) }
        session.connectionChanged(.disconnected)
        session.connectionChanged(.connected(sessionID: 1, timeout: timeout, server: nil))
        try await waitUntil { transport.ids.count == 1 }
        session.complete(transport.ids[0], .success(.done))
        let needsRequest = session.core.withLock { $0.unanswered.needsRequest(at: .now, sessionTimeout: timeout) }
        #expect(!needsRequest)
    }
}
