import Testing
import ZooKeeperTestKit

@testable import ZooKeeperLocks

@Suite struct SweepPlanTests {
    private static let names = (0..<2000).map { "order-\($0)" }

    /// Clients take steps at random times, and most stop after a few batches.
    @Test(arguments: 0..<UInt64(10)) func interruptedStepsInspectEachNameOnceInAPeriod(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        let period = Int64.random(in: 100_000...86_400_000, using: &random)
        let start = Int64.random(in: 0...2_000_000_000_000, using: &random)
        var position = start
        var now = start
        var inspections: [String: Int] = [:]
        while position < start + 3 * period {
            now = min(now + .random(in: 0...period / 12, using: &random), start + 3 * period)
            var plan = SweepPlan(names: Self.names, period: period, position: position, now: now)
            for _ in 0..<Int.random(in: 1...6, using: &random) {
                guard let batch = plan.next() else { break }
                #expect(
                    (position...now).contains(batch.position) && batch.names.count <= SweepPlan.batchSizes.upperBound)
                for name in batch.names { inspections[name, default: 0] += 1 }
                position = batch.position
            }
        }
        #expect(inspections.count == Self.names.count && inspections.values.allSatisfy { $0 >= 3 })
        // Names with the same time can be repeated at the end of a batch.
        #expect(inspections.values.reduce(0, +) < 3 * Self.names.count + 20)
    }

    @Test(arguments: [0, 5_000_000_000] as [Int64]) func positionThatIsOldOrInTheFutureInspectsEachNameOnce(
        position: Int64
    ) {
        var plan = SweepPlan(names: Self.names, period: 1000, position: position, now: 1_000_000)
        var names: [String] = []
        while let batch = plan.next() { names += batch.names }
        #expect(names.sorted() == Self.names.sorted())
    }

    @Test func numberedNamesAreSpreadOverThePeriod() {
        for period in [500, 43_200_000] as [Int64] {
            var plan = SweepPlan(names: Self.names, period: period, position: period, now: period + period / 4)
            var count = 0
            while let batch = plan.next() { count += batch.names.count }
            #expect((400...600).contains(count))
        }
    }
}
