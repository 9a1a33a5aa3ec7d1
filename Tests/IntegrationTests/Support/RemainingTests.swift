import FoundationEssentials
import Testing

/// Makes a plain `swift test` report, once, that the manifest has left out the slow tests.
@Suite(
    .enabled(
        if: ["all", "integration"].contains(ProcessInfo.processInfo.environment["ZOOKEEPER_LOCKS_TESTS"]),
        "Most tests with real servers are left out. Run them with ZOOKEEPER_LOCKS_TESTS=all swift test, or .ci/run."))
struct RemainingTests {}
