import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper

/// Compares a lease with a model of how the leader learns of a session's activity.
///
/// After each write, the model assumes that the client's server is partitioned at once, and that the session's expiry needs
/// no rounding. The lease must then end before the session does.
@Suite(.lightweight) struct LeaseRelayTests {
    struct Model: Sendable {
        /// All times are in milliseconds.
        static let timeout = 2400

        var ticks: Int
        var isTickKnown: Bool
        /// The most by which a ping and its response are late together.
        var lateness = timeout / 12
        /// Whether the client's server is an observer that reports to a follower, as with `observerMasterPort`.
        var isBehindFollower = false
        var injectedBugs = LeaseClock<ContinuousClock.Instant>.InjectedBugs.none

        private var tick: Int { Self.timeout / ticks }

        func violations() -> Int {
            (0..<UInt64(TestSelection.size(2000, quick: 400))).count { leaseOutlivesSession(seed: $0) }
        }

        /// Returns when each report of the server's active sessions is collected, and when it reaches the leader.
        private func relays(_ random: inout SeededGenerator) -> [(collected: Int, arrives: Int)] {
            let pingLateness = Int.random(in: 0...lateness, using: &random)
            let secondHop = isBehindFollower ? Int.random(in: 0..<tick / 2, using: &random) : 0
            var relays = [(collected: Int.random(in: 0..<tick / 2, using: &random), arrives: 0)]
            while let last = relays.last, last.collected < 10 * Self.timeout {
                let collected = last.collected + tick / 2 + (Bool.random(using: &random) ? pingLateness : 0)
                relays.append((collected, collected + lateness - pingLateness + secondHop))
            }
            relays[0].arrives = relays[0].collected + secondHop
            return relays
        }

        private func leaseOutlivesSession(seed: UInt64) -> Bool {
            var random = SeededGenerator(seed: seed)
            let origin = ContinuousClock.now
            var configuration = LeaseClock<ContinuousClock.Instant>.Configuration()
            if isTickKnown { configuration.tick = .milliseconds(tick) }
            var clock = LeaseClock(
                timeout: .milliseconds(Self.timeout), configuration: configuration, injectedBugs: injectedBugs)
            clock.recordNoConnection(at: origin)
            clock.connected(timeout: .milliseconds(Self.timeout))

            let relays = relays(&random)
            var now = 0
            // When the leader learns of the handshake, and of each request.
            var touches = [0]
            while now < 8 * Self.timeout {
                // Short gaps confirm a request as early as possible, and a long one leaves it no substitute.
                let isLongGap = Int.random(in: 0..<12, using: &random) == 0
                now += Int.random(in: 1...(isLongGap ? Self.timeout * 2 / 3 : Self.timeout / 12), using: &random)
                let expiry = (touches.last { $0 <= now } ?? 0) + Self.timeout
                guard now < expiry else { return false }
                let instant = origin + .milliseconds(now)
                clock.recordResponse(from: instant, to: instant, isQuorumWrite: true)
                if let end = clock.validUntil, end > origin + .milliseconds(expiry) { return true }
                touches += relays.first { $0.collected >= now }.map { [$0.arrives] } ?? []
            }
            return false
        }
    }

    @Test(arguments: [2, 3, 4], [false, true]) func twoTicksOrMoreAreEnough(ticks: Int, isTickKnown: Bool) {
        #expect(Model(ticks: ticks, isTickKnown: isTickKnown).violations() == 0)
    }

    @Test(arguments: [false, true]) func oneTickIsNotEnough(isTickKnown: Bool) {
        #expect(Model(ticks: 1, isTickKnown: isTickKnown, lateness: 0).violations() > 0)
    }

    @Test func leaseThatAllowsNoTimeForARelayOutlivesItsSession() {
        var model = Model(ticks: 2, isTickKnown: false)
        model.injectedBugs.assumesInstantRelay = true
        #expect(model.violations() > 0)
    }

    @Test(arguments: [false, true]) func observerBehindAFollowerNeedsSixTicks(isTickKnown: Bool) {
        #expect(Model(ticks: 2, isTickKnown: isTickKnown, lateness: 0, isBehindFollower: true).violations() > 0)
        #expect(Model(ticks: 6, isTickKnown: isTickKnown, lateness: 0, isBehindFollower: true).violations() == 0)
    }
}
