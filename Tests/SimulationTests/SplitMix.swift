import ZooKeeperTestKit

/// Draws the simulation's random values from a `SeededGenerator`, so that the same seed always produces the same
/// schedule.
struct SplitMix: RandomNumberGenerator {
    private var generator: SeededGenerator

    init(seed: UInt64) { generator = SeededGenerator(seed: seed) }

    mutating func next() -> UInt64 { generator.next() }

    // These are implemented here because the standard library's random algorithms may change between Swift versions.

    mutating func below(_ bound: Int) -> Int {
        bound <= 1 ? 0 : Int(next() % UInt64(bound))
    }

    mutating func within(_ range: ClosedRange<Int64>) -> Int64 {
        range.lowerBound + Int64(next() % UInt64(range.upperBound - range.lowerBound + 1))
    }

    mutating func chance(_ percent: Int) -> Bool { below(100) < percent }

    /// Returns the upper bound half of the time, and otherwise a uniformly distributed value in `range`.
    mutating func lateness(_ range: ClosedRange<Int64>) -> Int64 {
        range.upperBound == 0 ? 0 : chance(50) ? range.upperBound : within(range)
    }

    mutating func element<Element>(of elements: [Element]) -> Element? {
        elements.isEmpty ? nil : elements[below(elements.count)]
    }

    /// Returns a delay between random events, with roughly the given mean and at most eight times the mean.
    mutating func waiting(mean: Int64) -> Int64 {
        // The exact distribution does not matter, as long as short delays are common and long ones are rare.
        var length = within(0...mean)
        for _ in 0..<3 where chance(50) { length += within(0...mean) }
        return length
    }
}
