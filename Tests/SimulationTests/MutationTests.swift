import Testing

@testable import ZooKeeperLocks

extension SimulationTests {
    /// Injects one bug at a time and checks that a schedule detects it. Without the bug, the same schedules must find
    /// no violation.
    @Suite(.serialized) struct MutationTests {
        @Test(arguments: Budget.mutation.map { [$0] } ?? Mutation.allCases) func injectedBugIsDetected(
            mutation: Mutation
        ) async {
            var runner = ScheduleRunner(injectedBugs: mutation.injectedBugs) { mutation.setting(seed: $0) }
            var summary = await runner.run(Budget.seeds ?? mutation.knownSeed..<mutation.knownSeed + 1)
            if summary.failures.isEmpty, Budget.seeds == nil {
                // The known seed is out of date because the production code or the schedule generator has changed.
                if Budget.isFull { summary = await runner.run(1..<3000) }
                let next =
                    summary.failures.first.map { "use seed \($0.seed) instead" }
                    ?? "to find a new seed, run SIMULATION_MUTATION=\(mutation.rawValue) ZOOKEEPER_LOCKS_TESTS=thorough swift test -c release --filter MutationTests"
                Issue.record("seed \(mutation.knownSeed) no longer exposes \(mutation.rawValue); \(next)")
            }
            guard let failure = summary.failures.first else {
                Issue.record("\(mutation.rawValue) was not caught in \(summary.schedules) schedules")
                return
            }
            print("\(mutation.rawValue): seed \(failure.seed): \(failure.violations[0])")
            runner.injectedBugs = SimulationBugs()
            let seeds = Budget.isFull ? 1..<51 : failure.seed..<failure.seed + 1
            let control = await runner.run(seeds)
            #expect(
                control.failures.isEmpty, "also fails without the bug: \(control.failures.first.map { "\($0)" } ?? "")")
            print(
                "without the bug: \(control.schedules) schedules, \(control.grants) grants,",
                "\(control.failures.count) violations")
        }
    }
}
