import Testing

@testable import ZooKeeperLocks

extension SimulationTests {
    /// Runs long schedules with 3 to 50 contenders. Checks that conflicting bodies never overlap under valid leases,
    /// tokens increase, no contender overtakes one ahead of it, no contender or witness is left behind and every
    /// waiter finishes.
    @Suite(.serialized) struct RandomScheduleTests {
        @Test(arguments: Budget.profile.map { [$0] } ?? Profile.allCases)
        func randomSchedulesViolateNoInvariant(profile: Profile) async throws {
            var runner = ScheduleRunner { profile.setting(seed: $0) }
            if let seed = Budget.seed {
                print(await runner.trace(seed: seed))
                #expect(await runner.run(seed..<seed + 1).failures.isEmpty)
                return
            }
            let start = ContinuousClock.now
            if let minutes = Budget.minutes {
                let kinds = Budget.profile == nil ? Profile.allCases.count : 1
                runner.end = start + .seconds(minutes * 60 / kinds)
            }
            let summary = await runner.run(Budget.seeds ?? 1..<UInt64(1 + profile.schedules))
            print(
                "\(profile.rawValue): \(summary.schedules) schedules, \(summary.grants) grants (\(summary.grantsWithoutList) without a listing),",
                "\(summary.watchesJoined) watches shared, \(summary.sessionsEnded) sessions lost,",
                "\(summary.grantsPostponedAfterGap) grants postponed after a long gap,",
                "\(summary.reconnectsAfterGap) reconnects for a new lease, \(summary.renewals) paths renewed,",
                "\(summary.omissions) znodes omitted, \(summary.turns) turns, \(summary.probes) probes of the front,",
                "\(summary.failures.count) violations, \(ContinuousClock.now - start)")
            for failure in summary.failures.prefix(1) {
                Issue.record(
                    """
                    seed \(failure.seed): \(failure.violations.joined(separator: "; "))
                    SIMULATION_PROFILE=\(profile.rawValue) SIMULATION_SEED=\(failure.seed) ZOOKEEPER_LOCKS_TESTS=thorough swift test --filter RandomScheduleTests
                    """)
            }
            #expect(summary.grants > summary.schedules)
            if profile == .replay { #expect(summary.omissions > summary.schedules) }
            if profile == .oldPath { #expect(summary.renewals > summary.schedules / 3) }
            if profile == .turns { #expect(summary.turns > summary.grants) }
            if profile == .manyPermits { #expect(summary.probes > summary.schedules) }
            if profile == .tries { #expect(summary.rejectedTries > summary.schedules) }
            if profile == .shared { #expect(summary.watchesJoined > summary.schedules) }
            if profile == .alone { #expect(summary.grantsWithoutList > summary.schedules) }
            for situation in FailoverSituation.allCases where profile == .failover {
                print("  \(summary.situations[situation, default: 0]) \(situation.rawValue)")
                #expect(summary.situations[situation] != nil, "there were no \(situation.rawValue)")
            }
        }

        /// Connections stall for about as long as a lease can bridge, while their contenders wait for the lock.
        @Test func longGapBetweenResponsesPostponesGrantsAndCausesReconnects() async {
            let runner = ScheduleRunner { seed in
                var setting = Setting()
                (setting.contenders, setting.timeoutPercent, setting.meanHoldTime) = (12, 0, 300)
                (setting.freezes, setting.freezeLength) = (300, setting.timeout / 4)
                setting.shortestFreeze = setting.timeout / 2
                // With permits, one contender can need a lease while another of the same client holds a grant.
                if seed % 2 == 0 { (setting.recipe, setting.meanHoldTime) = (.semaphore(permits: 4, most: 1), 1000) }
                if seed % 3 == 0 { setting.backgroundRequestInterval = 100 }
                if seed % 5 == 0 { (setting.breaks, setting.timeoutPercent) = (1000, 25) }
                setting.length = 6000
                return setting
            }
            let summary = await runner.run(1..<(Budget.isFull ? 501 : 31))
            print(
                "\(summary.schedules) schedules, \(summary.grantsPostponedAfterGap) grants postponed after a long gap,",
                "\(summary.reconnectsAfterGap) reconnects for a new lease")
            #expect(summary.failures.isEmpty)
            #expect(summary.grantsPostponedAfterGap > 0)
            #expect(summary.reconnectsAfterGap > 0)
        }

        /// The only contender arrives at the end of a stall that the connection survives, but that no lease can bridge.
        @Test func reconnectAfterGapGrantsLockSooner() {
            func grantDelay(seed: UInt64, reconnects: Bool) -> Int64 {
                var setting = Setting()
                (setting.clients, setting.contenders, setting.timeoutPercent) = (1, 0, 0)
                (setting.clientDelay, setting.memberDelay, setting.reconnectDelay) = (1...4, 1...4, 0)
                setting.reconnectsAfterGap = reconnects
                var world = World(setting, seed: seed)
                world.advance(to: setting.timeout / 2)
                let end = world.clients[0].lastReceived + setting.timeout * 5 / 8
                world.clients[0].frozenUntil = end
                world.advance(to: end)
                world.contenders = [
                    .init(number: 0, client: 0, onlyIfAvailable: false, policy: .exclusive, rules: .none)
                ]
                world.arrive(0)
                for time in stride(from: end, to: end + setting.timeout, by: 10) where world.checker.grants == 0 {
                    world.advance(to: time)
                }
                #expect(world.checker.violations.isEmpty)
                #expect(world.checker.grants == 1)
                #expect(world.checker.reconnectsAfterGap == (reconnects ? 1 : 0))
                return world.now - end
            }
            for seed in 1...UInt64(10) {
                let (with, without) = (
                    grantDelay(seed: seed, reconnects: true), grantDelay(seed: seed, reconnects: false)
                )
                #expect(2 * with < without, "seed \(seed)")
            }
        }

        /// In this schedule, a waiter shares the watch that a probe of its session is about to set.
        @Test func watchThatIsSharedWithAProbeGetsItsResponse() async {
            let seed: UInt64 = 1_799_568_706_000_064
            let summary = await ScheduleRunner { Profile.manyPermits.setting(seed: $0) }.run(seed..<seed + 1)
            #expect(summary.probes > 0 && summary.watchesJoined > 0)
            #expect(summary.failures.isEmpty)
        }

        @Test func sameSeedProducesSameTrace() async {
            let runner = ScheduleRunner { Profile.storm.setting(seed: $0) }
            let first = await runner.trace(seed: 3)
            #expect(first.count > 1000)
            #expect(await runner.trace(seed: 3) == first)
        }
    }
}

extension Profile {
    /// The default number of schedules. Schedules with many contenders are slow when each change makes many of them
    /// list the queue.
    fileprivate var schedules: Int {
        switch self {
        case .crowd: Budget.isFull ? 1500 : 1
        case .permits, .manyPermits: Budget.isFull ? 500 : 3
        case .failover: Budget.isFull ? 1500 : 40
        case .stalls, .replay: Budget.isFull ? 1500 : 6
        default: Budget.isFull ? 1500 : 10
        }
    }
}
