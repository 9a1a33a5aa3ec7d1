import Testing
@testable import ZooKeeper

/// Tests when a connection attempt to an unresponsive server is abandoned.
struct ConnectTimeoutPolicyTests {
    private let start = Uptime.now

    private func makePolicy() -> ConnectTimeoutPolicy {
        var policy = ConnectTimeoutPolicy()
        policy.attemptStart = start
        return policy
    }

    @Test func attemptIsAbandonedAfterOneSecond() {
        var policy = makePolicy()
        #expect(policy.evaluate(at: start + .milliseconds(300), addresses: 1) == .wait(.milliseconds(700)))
        #expect(policy.evaluate(at: start + .milliseconds(1001), addresses: 1) == .abandon)
    }

    @Test(arguments: [(1, 1), (2, 1), (3, 1), (4, 2), (5, 2)])
    func atMostHalfOfTheAddressesAreAbandoned(addresses: Int, expected: Int) {
        var policy = makePolicy()
        for number in 1...expected {
            #expect(policy.evaluate(at: start + .milliseconds(1001 * number), addresses: addresses) == .abandon)
        }
        #expect(policy.evaluate(at: start + .seconds(10), addresses: addresses) == .keepWaiting)
    }

    @Test func processPauseRestartsTheTimeout() {
        var policy = makePolicy()
        #expect(policy.evaluate(at: start + .seconds(60), addresses: 3) == .wait(.seconds(1)))
        #expect(policy.evaluate(at: start + .seconds(61), addresses: 3) == .abandon)
    }
}
