#if NIOTransport
import Testing

@testable import ZooKeeper

extension ReconnectPolicy {
    fileprivate mutating func fail(_ failure: ConnectionFailure = .closed) -> (address: String?, decision: Decision) {
        let address = beginAttempt(at: .origin)?.address
        let decision = recordFailure(
            failure.on(ServerRoute(address: address ?? "")), renewedSession: false, at: .origin,
            servers: addresses.map { ServerRoute(address: $0) }, sessionTimeout: .seconds(12))
        return (address, decision)
    }

    fileprivate static func connected(_ addresses: [String]) -> Self {
        var policy = ReconnectPolicy(addresses: addresses)
        _ = policy.beginAttempt(at: .origin)
        policy.recordConnection()
        return policy
    }
}

@Suite struct ReconnectPolicyTests {
    @Test func serversAreTriedInTurnWithALongerPauseAfterEachRound() {
        var policy = ReconnectPolicy.connected(["a:1", "b:1", "c:1"])
        policy.recordDisconnection()
        let attempts = (0..<4).map { _ in policy.fail() }
        #expect(attempts.map(\.address) == ["b:1", "c:1", "a:1", "b:1"])
        #expect(attempts.map(\.decision) == [40, 40, 240, 40].map { .retry(after: .milliseconds($0)) })
    }

    @Test func firstSilentServerIsAbandonedAfterASecondAndTheNextAfterTwoThirdsOfTheTimeout() {
        var policy = ReconnectPolicy(addresses: ["a:1", "b:1"])
        for limit in [1, 8] {
            _ = policy.beginAttempt(at: .origin)
            var elapsed = Duration.zero
            while let delay = policy.checkAttempt(at: .origin + elapsed, serverCount: 2, sessionTimeout: .seconds(12)) {
                elapsed += delay
            }
            #expect(elapsed == .seconds(limit))
        }
    }

    @Test func wrongServiceEndsOnlyANewSessionAndOnlyWhenEveryServerHasFailed() {
        var new = ReconnectPolicy(addresses: ["a:1", "b:1"])
        let decisions = [new.fail(.notZooKeeper).decision, new.fail().decision]
        #expect(decisions == [.retry(after: .milliseconds(40)), .endSession(.notZooKeeper)])
        #expect(new.rejection?.detail.contains("a:1: the service there") == true)

        var established = ReconnectPolicy.connected(["a:1"])
        let retries = (0..<2).map { _ in established.fail(.notZooKeeper).decision }
        #expect(retries == [.retry(after: .milliseconds(240)), .retry(after: .milliseconds(500))])
    }

    @Test(arguments: [
        (["b:1", "a:1"], 0.0, false), (["b:1", "c:1"], 0.9, true), (["a:1"], 0.0, false), (["a:1", "c:1"], 0.0, false),
        (["a:1", "b:1", "c:1", "d:1"], 0.49, true), (["a:1", "b:1", "c:1", "d:1"], 0.5, false), ([], 0.0, false),
    ])
    func connectionIsLeftOnlyIfItsServerIsRemovedOrToBalanceTheLoad(wanted: [String], chance: Double, leaves: Bool) {
        var policy = ReconnectPolicy.connected(["a:1", "b:1"])
        let result = policy.replaceAddresses(with: wanted, keepingOthers: false, chance: chance)
        #expect(result == leaves)
    }

    @Test func newAddressesAreTriedFirstAndRemovedOnesAreForgotten() {
        var policy = ReconnectPolicy(addresses: ["a:1", "b:1"])
        _ = policy.fail()
        policy.addAddresses(["a:1", "c:1", "c:1"])
        #expect(policy.addresses == ["c:1", "b:1", "a:1"])
        _ = policy.replaceAddresses(with: ["b:1", "d:1"], keepingOthers: false, chance: 0)
        #expect(policy.addresses == ["d:1", "b:1"])
        #expect(policy.failures.isEmpty)
    }
}
#endif
