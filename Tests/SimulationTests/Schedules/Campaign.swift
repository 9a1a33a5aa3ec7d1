/// Runs many schedules in parallel on background threads.
struct Campaign: Sendable {
    struct Failure: Sendable {
        var seed: UInt64
        var violations: [String]
    }

    struct Tally: Sendable {
        var schedules = 0
        var grants = 0
        var grantsWithoutList = 0
        var watchesJoined = 0
        /// The number of schedules that ended early because a provisional lease did not survive a stall.
        var beyondPromise = 0
        var sessionsEnded = 0
        var failures: [Failure] = []

        mutating func add(_ other: Tally) {
            schedules += other.schedules
            grants += other.grants
            grantsWithoutList += other.grantsWithoutList
            watchesJoined += other.watchesJoined
            beyondPromise += other.beyondPromise
            sessionsEnded += other.sessionsEnded
            failures += other.failures
        }
    }

    var rules = Rules()
    var stopsAtFirst = true
    var end: ContinuousClock.Instant?
    var setting: @Sendable (UInt64) -> Setting

    func run(_ seeds: Range<UInt64>) async -> Tally {
        await Background.run {
            let firsts = (0..<UInt64(Background.threads)).map { seeds.lowerBound + $0 }
            var sum = Tally()
            for summary in Background.map(firsts, { run(from: $0, to: seeds.upperBound) }) { sum.add(summary) }
            sum.failures.sort { $0.seed < $1.seed }
            return sum
        }
    }

    private func run(from first: UInt64, to end: UInt64) -> Tally {
        var summary = Tally()
        for seed in stride(from: first, to: end, by: Background.threads) {
            if let end = self.end, ContinuousClock.now > end { break }
            var world = World(setting(seed), seed: seed, rules: rules)
            world.run()
            summary.schedules += 1
            summary.grants += world.judge.grants
            summary.grantsWithoutList += world.judge.grantsWithoutList
            summary.watchesJoined += world.judge.watchesJoined
            if world.judge.isBeyondPromise { summary.beyondPromise += 1 }
            summary.sessionsEnded += world.judge.sessionsEnded
            guard !world.judge.violations.isEmpty else { continue }
            summary.failures.append(Failure(seed: seed, violations: world.judge.violations))
            if stopsAtFirst { break }
        }
        return summary
    }

    /// Replays one schedule and returns its human-readable trace.
    func trace(seed: UInt64) async -> String {
        await Background.run {
            var world = World(setting(seed), seed: seed, rules: rules, isTracing: true)
            world.run()
            return (world.trace.text + world.judge.violations.map { "VIOLATION: \($0)" }).joined(separator: "\n")
        }
    }
}
