/// Runs many schedules in parallel on background threads.
struct ScheduleRunner: Sendable {
    struct Failure: Sendable {
        var seed: UInt64
        var violations: [String]
    }

    struct Summary: Sendable {
        var schedules = 0
        var grants = 0
        var turns = 0
        var probes = 0
        var grantsWithoutList = 0
        var grantsPostponedAfterGap = 0
        var reconnectsAfterGap = 0
        var watchesJoined = 0
        var omissions = 0
        var sessionsEnded = 0
        var renewals = 0
        var rejectedTries = 0
        var situations: [FailoverSituation: Int] = [:]
        var failures: [Failure] = []

        mutating func add(_ other: Summary) {
            schedules += other.schedules
            grants += other.grants
            turns += other.turns
            probes += other.probes
            grantsWithoutList += other.grantsWithoutList
            grantsPostponedAfterGap += other.grantsPostponedAfterGap
            reconnectsAfterGap += other.reconnectsAfterGap
            watchesJoined += other.watchesJoined
            omissions += other.omissions
            sessionsEnded += other.sessionsEnded
            renewals += other.renewals
            rejectedTries += other.rejectedTries
            situations.merge(other.situations, uniquingKeysWith: +)
            failures += other.failures
        }
    }

    var injectedBugs = SimulationBugs()
    var stopsAtFirst = true
    var end: ContinuousClock.Instant?
    var setting: @Sendable (UInt64) -> Setting

    func run(_ seeds: Range<UInt64>) async -> Summary {
        await Background.run {
            let firsts = (0..<UInt64(Background.threads)).map { seeds.lowerBound + $0 }
            var sum = Summary()
            for summary in Background.map(firsts, { run(from: $0, to: seeds.upperBound) }) { sum.add(summary) }
            sum.failures.sort { $0.seed < $1.seed }
            return sum
        }
    }

    private func run(from first: UInt64, to end: UInt64) -> Summary {
        var summary = Summary()
        for seed in stride(from: first, to: end, by: Background.threads) {
            if let end = self.end, ContinuousClock.now > end { break }
            var world = World(setting(seed), seed: seed, injectedBugs: injectedBugs)
            world.run()
            summary.schedules += 1
            summary.grants += world.checker.grants
            summary.turns += world.checker.turns
            summary.probes += world.checker.probes
            summary.renewals += world.checker.renewals
            summary.rejectedTries += world.checker.rejectedTries
            summary.grantsWithoutList += world.checker.grantsWithoutList
            summary.grantsPostponedAfterGap += world.checker.grantsPostponedAfterGap
            summary.reconnectsAfterGap += world.checker.reconnectsAfterGap
            summary.watchesJoined += world.checker.watchesJoined
            summary.omissions += world.checker.omissions
            summary.sessionsEnded += world.checker.sessionsEnded
            summary.situations.merge(world.checker.situations, uniquingKeysWith: +)
            guard !world.checker.violations.isEmpty else { continue }
            summary.failures.append(Failure(seed: seed, violations: world.checker.violations))
            if stopsAtFirst { break }
        }
        return summary
    }

    /// Replays one schedule and returns its human-readable trace.
    func trace(seed: UInt64) async -> String {
        await Background.run {
            var world = World(setting(seed), seed: seed, injectedBugs: injectedBugs, isTracing: true)
            world.run()
            return (world.trace.text + world.checker.violations.map { "VIOLATION: \($0)" }).joined(separator: "\n")
        }
    }
}
