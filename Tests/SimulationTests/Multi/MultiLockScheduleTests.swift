import Testing
import ZooKeeper

@testable import ZooKeeperLocks

extension SimulationTests {
    /// Runs random schedules that mix multi-lock and single-lock contenders. Checks that a lock never has two holders,
    /// a multi-lock is granted all or nothing, tokens increase, no znode is orphaned and waiters never deadlock.
    @Suite(.serialized) struct MultiLockScheduleTests {
        /// Selects the faults to inject.
        enum FaultProfile: String, CaseIterable, Sendable {
            case calm, network, expiry, interference, storm
            /// A few contenders acquire their locks repeatedly.
            case alone
            /// Contender znodes are readable only by the client that created them.
            case unreadable
            /// Servers forward the writes of lost connections arbitrarily late.
            case late
            /// Likewise, but the locks are keys.
            case keys
            /// Servers restart with the replay bug, among other faults.
            case replay
            /// Many single locks or keys share transactions.
            case groupCommit

            func setting(seed: UInt64) -> MultiWorld.Setting {
                var random = SplitMix(seed: seed ^ 0xB0B)
                var setting = MultiWorld.Setting()
                setting.paths = 2 + random.below(4)
                setting.clients = 1 + random.below(4)
                setting.groups = 2 + random.below(5)
                setting.singles = random.below(4)
                setting.rounds = 1 + random.below(3)
                setting.lag = 1 + random.below(5)
                setting.cancellations = random.below(4)
                setting.tryLockPercent = random.chance(20) ? 50 : 0
                setting.isPrivate = self == .unreadable
                (setting.hasLateWrites, setting.hasKeys) = (self == .late || self == .keys, self == .keys)
                if [.network, .storm, .unreadable, .late, .keys].contains(self) {
                    setting.breaks = 1 + random.below(8)
                }
                if self == .expiry || self == .storm { setting.expiries = 1 + random.below(4) }
                if [.interference, .storm, .late, .keys].contains(self) {
                    setting.deletions = 1 + random.below(4)
                    setting.pathRemovals = random.below(3)
                }
                if self == .replay {
                    setting.reloads = 1 + random.below(4)
                    setting.breaks = random.below(3)
                    setting.expiries = random.below(2)
                    setting.deletions = random.below(2)
                    setting.hasKeys = random.chance(30)
                }
                if self == .groupCommit {
                    (setting.paths, setting.clients, setting.groups, setting.singles) = (12, 2, 1, 16)
                    (setting.rounds, setting.groupWindow, setting.hasKeys) = (2, 1 + random.below(2), random.chance(50))
                    (setting.deletions, setting.pathRemovals) = (random.below(4), random.below(6))
                    if random.chance(70) { (setting.breaks, setting.expiries) = (random.below(12), random.below(2)) }
                    setting.hasLateWrites = random.chance(30)
                    if random.chance(20) { setting.reloads = 1 + random.below(4) }
                    setting.plainLocks = random.chance(50) ? 6 : 0
                }
                if self == .alone {
                    setting.clients = 1 + random.below(2)
                    setting.groups = 1 + random.below(2)
                    setting.singles = random.below(2)
                    setting.paths = 2
                    setting.rounds = 4 + random.below(8)
                    setting.idlePercent = 95
                    setting.cancellations = random.below(2)
                    setting.pathRemovals = random.below(5)
                    setting.breaks = random.below(3)
                    setting.deletions = random.below(2)
                }
                if self == .alone || (random.chance(50) && !setting.hasKeys) {
                    setting.fastPath = UncontendedFastPath(minimumStreak: random.below(2))
                }
                return setting
            }
        }

        private struct Summary: Sendable {
            var schedules = 0
            var bodies = 0
            var groupBodies = 0
            var struck = 0
            var lateNodesRemoved = 0
            var grantsWithoutList = 0
            var groupGrantsWithoutList = 0
            var watchesJoined = 0
            var pathsDeletedByReleases = 0
            var transactions = (succeeded: 0, failed: 0, lost: 0)
            var failure: (seed: UInt64, violation: MultiWorld.Violation)?
        }

        private func run(
            _ seeds: Range<UInt64>, _ setting: @escaping @Sendable (UInt64) -> MultiWorld.Setting
        ) async -> Summary {
            await Background.run {
                var summary = Summary()
                for seed in seeds {
                    var world = MultiWorld(setting(seed), seed: seed)
                    world.run()
                    summary.schedules += 1
                    summary.bodies += world.bodies
                    summary.groupBodies += world.groupBodies
                    summary.struck += world.faultCount
                    summary.lateNodesRemoved += world.lateNodesRemoved
                    summary.grantsWithoutList += world.grantsWithoutList
                    summary.watchesJoined += world.watchesJoined
                    summary.pathsDeletedByReleases += world.pathsDeletedByReleases
                    summary.groupGrantsWithoutList += world.groupGrantsWithoutList
                    summary.transactions.succeeded += world.transactions.succeeded
                    summary.transactions.failed += world.transactions.failed
                    summary.transactions.lost += world.transactions.lost
                    if let violation = world.violation {
                        summary.failure = (seed, violation)
                        break
                    }
                }
                return summary
            }
        }

        private func trace(_ setting: MultiWorld.Setting, seed: UInt64) async -> String {
            await Background.run {
                var world = MultiWorld(setting, seed: seed)
                world.trace = []
                world.run()
                return (world.trace ?? []).joined(separator: "\n") + "\nVIOLATION: \(world.violation as Any)"
            }
        }

        @Test(arguments: FaultProfile.allCases) func randomSchedulesViolateNoInvariant(profile: FaultProfile) async {
            if let seed = Budget.seed {
                print(await trace(profile.setting(seed: seed), seed: seed))
                return
            }
            let start = ContinuousClock.now
            let seeds = Budget.seeds ?? 1..<(Budget.isFull ? 5001 : 13)
            let summary = await run(seeds) { profile.setting(seed: $0) }
            print(
                "several locks, \(profile.rawValue): seeds \(seeds), \(summary.schedules) schedules, \(summary.bodies) leases,",
                "\(summary.groupBodies) of several locks, \(summary.grantsWithoutList) grants without a listing,",
                "\(summary.groupGrantsWithoutList) of several locks, \(summary.watchesJoined) watches shared, \(summary.struck) faults injected,",
                "\(summary.lateNodesRemoved) late znodes removed, shared transactions \(summary.transactions), \(ContinuousClock.now - start)"
            )
            if let (seed, violation) = summary.failure {
                Issue.record(
                    "seed \(seed): \(violation); for a trace, run SIMULATION_SEED=\(seed) ZOOKEEPER_LOCKS_TESTS=thorough swift test --filter MultiLockScheduleTests"
                )
            }
            #expect(summary.groupBodies > summary.schedules)
            #expect(summary.watchesJoined > 0)
            if profile == .late || profile == .keys { #expect(summary.lateNodesRemoved > 0) }
            if profile == .alone { #expect(summary.groupGrantsWithoutList > summary.schedules / 2) }
            let (succeeded, failed, lost) = summary.transactions
            if profile == .groupCommit { #expect(succeeded > 0 && failed > 0 && lost > 0) }
            if profile == .groupCommit { #expect(summary.pathsDeletedByReleases > 0) }
        }

        @Test(arguments: [
            InjectedGroupBugs(groupsWritesToOneQueue: true), InjectedGroupBugs(resendsAfterLostResponse: true),
            InjectedGroupBugs(reportsFailureToAllMembers: true),
        ])
        func injectedBugOfGroupCommitIsDetected(bugs: InjectedGroupBugs) async throws {
            let summary = await run(Budget.seeds ?? 1..<201) { seed in
                var setting = FaultProfile.groupCommit.setting(seed: seed)
                setting.groupBugs = bugs
                return setting
            }
            let (seed, violation) = try #require(summary.failure, "\(bugs) was not detected")
            print("\(bugs): seed \(seed): \(violation)")
            let control = await run(seed..<seed + 1) { FaultProfile.groupCommit.setting(seed: $0) }
            #expect(control.failure == nil, "seed \(seed) also fails without the bug")
        }

        /// An injected bug that breaks deadlock freedom.
        enum Mutation: String, CaseIterable, Sendable {
            /// One lock, such as the znode that all tasks of a process share, is acquired separately and held while the
            /// contender queues for the rest.
            case oneIsTakenFirst
            /// A contender whose znode was deleted re-enters only that queue instead of all of them.
            case aPlaceIsTakenAnewAlone
            /// A lost entry commits between two listings, and only the znodes in the later ones are deleted.
            case partialListingsAreTrusted

            func setting(seed: UInt64) -> MultiWorld.Setting {
                var setting = MultiWorld.Setting()
                setting.paths = 3
                setting.clients = 3
                setting.groups = 3
                setting.singles = 1
                setting.rounds = 2
                setting.kinds = [.deadlock]
                switch self {
                case .oneIsTakenFirst: setting.takesOneFirst = true
                case .aPlaceIsTakenAnewAlone:
                    setting.injectedBugs.reentersOnlyOneQueue = true
                    setting.deletions = 4
                case .partialListingsAreTrusted:
                    setting.injectedBugs.trustsPartialListings = true
                    (setting.clients, setting.breaks, setting.hasLateWrites, setting.hasKeys) = (1, 20, true, true)
                }
                return setting
            }
        }

        @Test(arguments: Mutation.allCases) func injectedBugCausesDetectedDeadlock(mutation: Mutation)
            async throws
        {
            let seeds = Budget.seeds ?? 1..<2001
            let summary = await run(seeds) { mutation.setting(seed: $0) }
            let failure = try #require(
                summary.failure, "\(mutation) was not detected in \(summary.schedules) schedules")
            #expect(failure.violation.kind == .deadlock)
            print(
                "\(mutation.rawValue): seed \(failure.seed), after \(summary.schedules) schedules: \(failure.violation)"
            )
            // As a control, run the same schedules without the bug and check all invariants.
            let control = await run(1..<(Budget.isFull ? 2001 : 101)) { seed in
                var setting = mutation.setting(seed: seed)
                (setting.takesOneFirst, setting.injectedBugs) = (false, .none)
                setting.kinds = Set(MultiWorld.Violation.Kind.allCases)
                return setting
            }
            #expect(control.failure == nil)
            print("without the bug: \(control.schedules) schedules, \(control.groupBodies) leases of several locks")
        }

        /// Removes the fast path's check that no other client has enqueued in between.
        @Test func fastPathThatIgnoresSequenceGapsIsDetected() async throws {
            @Sendable func setting(ignoresGaps: Bool) -> MultiWorld.Setting {
                var setting = MultiWorld.Setting()
                (setting.paths, setting.clients, setting.groups, setting.singles) = (2, 2, 3, 0)
                (setting.rounds, setting.lag, setting.pathRemovals, setting.idlePercent) = (6, 6, 8, 95)
                var rules = UncontendedFastPath.InjectedBugs()
                rules.ignoresSequenceGaps = ignoresGaps
                setting.fastPath = UncontendedFastPath(rules, minimumStreak: 0)
                return setting
            }
            let summary = await run(Budget.seeds ?? 1..<1001) { _ in setting(ignoresGaps: true) }
            let failure = try #require(summary.failure, "the bug was not detected in \(summary.schedules) schedules")
            #expect(failure.violation.kind == .exclusion || failure.violation.kind == .token)
            print("gaps ignored: seed \(failure.seed): \(failure.violation)")
            let control = await run(failure.seed..<failure.seed + (Budget.isFull ? 500 : 5)) { _ in
                setting(ignoresGaps: false)
            }
            #expect(control.failure == nil)
            #expect(control.groupGrantsWithoutList > 0)
            print(
                "without the bug: \(control.schedules) schedules, \(control.grantsWithoutList) grants without a listing"
            )
        }

        @Test func sameSeedProducesSameTrace() async {
            let setting = FaultProfile.storm.setting(seed: 3)
            let first = await trace(setting, seed: 3)
            #expect(first.count > 1000)
            #expect(await trace(setting, seed: 3) == first)
        }
    }
}
