import Testing
import ZooKeeper

@testable import ZooKeeperLocks

extension SimulationTests {
    /// Runs seeded random schedules in which the tasks of each process take turns holding a lock.
    @Suite(.serialized) struct TurnTests {
        enum Mutation: String, CaseIterable, Sendable {
            case ignoresTheBound, grantsAfterTheLoss, forgetsWaiters, turnNotRaised, forgetsTheEntry, lingersOn

            var rules: InjectedTurnBugs {
                var rules = InjectedTurnBugs()
                switch self {
                case .ignoresTheBound: rules.ignoresMaxConsecutive = true
                case .grantsAfterTheLoss: rules.grantsAfterLoss = true
                case .forgetsWaiters: rules.strandsWaiters = true
                case .turnNotRaised: rules.reusesFencingToken = true
                case .forgetsTheEntry: rules.leaksQueueEntry = true
                case .lingersOn: rules.lingersDespiteContenders = true
                }
                return rules
            }
        }

        @Test func schedulesHaveNoOverlapsStuckTasksOrLeftoverZnodes() async {
            var (grants, losses, withdrawals) = (0, 0, 0)
            let seeds =
                Budget.seed.map { $0..<$0 + 1 } ?? Budget.seeds
                ?? 1..<(Budget.isFull ? 20_001 : 301)
            for seed in seeds {
                var world = TurnWorld(seed: seed, rules: .none)
                let violations = world.run()
                (grants, losses, withdrawals) = (
                    grants + world.grants, losses + world.losses, withdrawals + world.withdrawals
                )
                #expect(violations.isEmpty, "SIMULATION_SEED=\(seed): \(violations)")
                if !violations.isEmpty { break }
                await Task.yield()
            }
            print("\(seeds.count) schedules: \(grants) turns, \(losses) lost, \(withdrawals) gave up")
            #expect(grants > seeds.count && (losses > 0 || seeds.count == 1))
        }

        @Test(arguments: Mutation.allCases) func injectedBugIsDetected(mutation: Mutation) async {
            for seed in UInt64(1)..<2000 {
                var world = TurnWorld(seed: seed, rules: mutation.rules)
                let violations = world.run()
                if let violation = violations.first {
                    print("\(mutation.rawValue): seed \(seed): \(violation)")
                    return
                }
                await Task.yield()
            }
            Issue.record("\(mutation.rawValue) was not caught")
        }
    }
}
