import Testing

@testable import ZooKeeperLocks

extension SimulationTests {
    @Suite(.serialized) struct AdmissionTests {
        typealias Rule = AdmissionQueue<Int>.Rule
        typealias Call = AdmissionLoad.Call

        /// Every task takes its locks in alphabetical order, so no choice deadlocks with unlimited room.
        private static let families: [(programs: [String], taskCount: Int, outerUnits: [Int], nestedUnits: Int)] = [
            (["A C", "B C", "C D", "B D", "A B", "C"], 3, [1, 2, 3], 1),
            (["A **", "** B", "AB C", "A CD", "B C", "***", "CD"], 3, [3, 4], 2),
            (["a B", "A b", "b C", "a c", "B", "C D"], 3, [2, 3], 1),
            (["A B", "B C", "A *", "@B", "@C", "++"], 3, [2], 1),
            (["A C E", "B C F", "B D E", "A D"], 3, [2], 1),
            (["A B", "B C", "C D"], 4, [3], 1),
        ]

        private static func choices(_ count: Int, of programs: ArraySlice<String>) -> [[String]] {
            guard count > 0 else { return [[]] }
            return programs.indices.flatMap { first in
                choices(count - 1, of: programs[first...]).map { [programs[first]] + $0 }
            }
        }

        @Test func smallProgramsKeepTheLimitAndTheirOrderAndNeverDeadlock() async {
            var setups: [AdmissionWorld.Setup] = []
            for family in Self.families {
                for tasks in Self.choices(family.taskCount, of: family.programs[...]) {
                    for units in family.outerUnits {
                        setups += [(false, Int.max), (true, .max), (false, 2)].map {
                            .init(
                                tasks: tasks, outerUnits: units, nestedUnits: family.nestedUnits, lacksWatches: $0,
                                waitLimit: $1)
                        }
                    }
                }
            }
            for tasks in ["AB", "A B"].flatMap({ Self.choices(4, of: ["A", "a", "B", "@A", $0]) }) {
                setups.append(.init(tasks: tasks, outerUnits: 8, avoidsLongQueues: true))
            }
            let chosen = stride(from: 0, to: setups.count, by: Budget.isFull || Budget.minutes != nil ? 1 : 23).map {
                setups[$0]
            }
            let results = await Background.run { chosen.map { AdmissionWorld.explore($0) } }
            print(
                "admission: \(results.count) of \(setups.count) configurations, \(results.reduce(0) { $0 + $1.states }) states"
            )
            for result in results { #expect(result.violation == nil) }
        }

        /// These are the cases that the manual lists.
        @Test(arguments: [["A B D", "D E", "C D"], ["A b", "b C", "@B"]])
        func programOutsideTheAssumptionsCanDeadlock(tasks: [String]) async {
            let result = await Background.run { AdmissionWorld.explore(.init(tasks: tasks, outerUnits: 2)) }
            #expect(result.violation?.hasPrefix("deadlock") == true)
        }

        @Test(arguments: Rule.allCases) func removingARuleBreaksItsProperty(rule: Rule) async {
            #expect(await Background.run { Self.propertyHolds(of: rule, removing: nil) })
            #expect(await Background.run { !Self.propertyHolds(of: rule, removing: rule) })
        }

        @Test(arguments: WaitLimit.Rule.allCases) func removingARuleOfTheLimitBreaksItsProperty(rule: WaitLimit.Rule)
            async
        {
            func violation(removing rule: WaitLimit.Rule?) async -> String? {
                let setup = AdmissionWorld.Setup(tasks: ["A B", "B", "B"], waitLimit: 2, removedLimitRule: rule)
                return await Background.run { AdmissionWorld.explore(setup).violation }
            }
            #expect(await violation(removing: nil) == nil)
            #expect(
                await violation(removing: rule)?.hasPrefix(rule == .exemption ? "a nested call" : "one lock") == true)
        }

        private static func propertyHolds(of rule: Rule, removing removed: Rule?) -> Bool {
            func isSound(_ tasks: [String], outerUnits: Int) -> Bool {
                AdmissionWorld.explore(.init(tasks: tasks, outerUnits: outerUnits), removing: removed).violation == nil
            }
            func grantsLast(_ calls: [Call], by end: Int) -> Bool {
                AdmissionLoad(calls, until: end, removing: removed).grants[calls.count - 1] != nil
            }
            switch rule {
            case .reserve: return isSound(["A D", "B D", "C D"], outerUnits: 1)
            case .busyLocks: return isSound(["A B", "B C"], outerUnits: 2)
            case .lockOrder: return isSound(["A C", "B c", "c"], outerUnits: 3)
            case .rotation:
                return grantsLast(
                    (0..<3_000).map { Call(arrival: 0, path: "/a/\($0)") } + [Call(arrival: 1, path: "/b")], by: 500)
            case .waiterLimit:
                let waiters = (0..<200).map { Call(arrival: $0, path: "/hot", bytes: 1_000, hold: 5_000) }
                return grantsLast(waiters + [Call(arrival: 300, path: "/free", bytes: 1_000)], by: 400)
            case .passingLimit:
                let stream = (0..<500).map { Call(arrival: 2 * $0, path: "/a/\($0)", bytes: 1_000, hold: 200) }
                return grantsLast(stream + [Call(arrival: 300, path: "/b", bytes: 100_000)], by: 600)
            case .lateCalls: return throughput(load: 2, timeout: 500, removing: removed) >= 950
            }
        }

        /// Returns the grants in the third second of an overload, in which the server could make 1,000.
        private static func throughput(load: Int, timeout: Int, removing removed: Rule? = nil) -> Int {
            let calls = (0..<3_000 * load).map { Call(arrival: $0 / load, path: "/a/\($0)", timeout: timeout) }
            return AdmissionLoad(calls, until: 3_000, removing: removed).grantCount(in: 2_000..<3_000)
        }

        @Test(arguments: [(5, 1_000), (2, 100), (3, 50)]) func overloadKeepsTheThroughput(
            load: Int, timeout: Int
        ) async {
            let grants = await Background.run { Self.throughput(load: load, timeout: timeout) }
            #expect(grants >= 950)
        }

        @Test(arguments: [false, true]) func queueOfAHotLockStaysShortBeforeTheFirstTimeout(avoids: Bool) async {
            let (grants, lengths) = await Background.run {
                let calls = (0..<900).map {
                    Call(arrival: $0, path: "/hot", hold: 3, timeout: 1_000, avoidsLongQueue: avoids)
                }
                let load = AdmissionLoad(calls, limit: 2_000_000, until: 900, removing: nil)
                return (load.grantCount(in: 0..<900), load.queueLengths[200...])
            }
            #expect(grants >= 295)
            // With fewer znodes, the client would lose its share to one whose queue is not yet long.
            #expect(lengths.allSatisfy { avoids ? (30...65).contains($0) : $0 > 100 })
        }

        @Test(arguments: [false, true]) func surplusCallsForAHotLockExpireInTheClient(avoids: Bool) async {
            let (grants, longest) = await Background.run {
                let calls = (0..<6_000).map {
                    Call(arrival: $0, path: "/hot", hold: 3, timeout: 1_000, avoidsLongQueue: avoids)
                }
                let load = AdmissionLoad(calls, limit: 2_000_000, until: 6_000, removing: nil)
                return (load.grantCount(in: 3_000..<6_000), load.queueLengths[3_000...].reduce(0, max))
            }
            #expect(grants >= 990)
            #expect(longest <= 9)
        }
    }
}
