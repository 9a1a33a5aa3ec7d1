import Testing

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// Decides whether the costly searches and sweeps run in full. A plain `swift test` skips them or checks a sample.
package enum TestSelection {
    /// Whether `ZOOKEEPER_LOCKS_TESTS` selects more than the quick tests.
    package static let isThorough = ["thorough", "all", "simulation"].contains(
        ProcessInfo.processInfo.environment["ZOOKEEPER_LOCKS_TESTS"])

    /// Returns `full`, or `quick` in the quick tests.
    package static func size(_ full: Int, quick: Int) -> Int { isThorough ? full : quick }

    /// Returns all cases or, in the quick tests, the first of every `step`.
    package static func sample<Case>(oneIn step: Int, of cases: some Sequence<Case>) -> [Case] {
        cases.enumerated().filter { isThorough || $0.offset % step == 0 }.map(\.element)
    }
}

extension Trait where Self == ConditionTrait {
    /// For tests that need too much CPU time for the quick tests.
    package static var costly: Self {
        .enabled(
            if: TestSelection.isThorough,
            "Too slow for the quick tests. Run it with ZOOKEEPER_LOCKS_TESTS=thorough swift test.")
    }
}
