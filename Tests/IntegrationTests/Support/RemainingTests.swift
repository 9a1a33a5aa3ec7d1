import FoundationEssentials
import Testing

/// Makes a plain `swift test` report, once, that the manifest has left out the slow tests.
@Suite(
    .enabled(
        if: ProcessInfo.processInfo.environment["ZOOKEEPER_LOCKS_TESTS"] == "all",
        "The slower tests are left out. Run all tests with ZOOKEEPER_LOCKS_TESTS=all swift test."))
struct RemainingTests {}
