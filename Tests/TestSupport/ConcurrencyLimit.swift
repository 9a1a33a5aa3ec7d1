import Testing

#if canImport(Glibc)
import Glibc
#elseif canImport(Musl)
import Musl
#else
import Darwin
#endif

/// A trait that limits how many tests run concurrently and cancels any test that hangs. `.timeLimit` cannot be used
/// instead, because it includes the time spent waiting to start, which on a slow machine is longer than any test.
package struct ConcurrencyLimit: TestTrait, SuiteTrait, TestScoping {
    fileprivate let semaphore: WeightedSemaphore
    fileprivate var weight = 1
    /// Whether each test runs on a ``ThreadExecutor``.
    fileprivate var hasOwnThread = false
    fileprivate var limit = Duration.seconds(15 * 60)

    package var isRecursive: Bool { true }

    package func provideScope(
        for test: Test, testCase: Test.Case?, performing function: @Sendable () async throws -> Void
    ) async throws {
        // Apply the trait to each test case, not to the enclosing suite.
        guard testCase != nil else { return try await function() }
        await semaphore.acquire(weight)
        defer { semaphore.release(weight) }
        if !hasOwnThread { try await waitUntilTasksRunPromptly(within: limit) }
        // A test that ignores cancellation would block the run indefinitely, and `swift test` buffers its last output.
        let abort = Task {
            try await Task.sleep(for: limit + .seconds(120))
            fatalError("\(test.name) did not finish within \(limit), and has ignored its cancellation")
        }
        defer { abort.cancel() }
        try await withoutActuallyEscaping(function) { function in
            // Record the issue immediately, because the test may never finish.
            try await within(limit, atLimit: { Issue.record("the test did not finish within \(limit) of starting") }) {
                guard hasOwnThread else { return try await function() }
                try await withTaskExecutorPreference(ThreadExecutor()) { try await function() }
            }
        }
    }
}

extension Trait where Self == ConcurrencyLimit {
    /// For tests that run in memory or against the shared server. There are hundreds of them, and if they all started
    /// together, each would wait for a CPU for longer than its leases last.
    package static var lightweight: ConcurrencyLimit { .init(semaphore: .lightweight) }

    /// For tests that start their own servers. Running twenty of them on two cores would make every timeout flaky.
    package static var startsServers: ConcurrencyLimit { .init(semaphore: .startsServers, weight: 2) }

    /// For tests that start their own servers but spend most of their time waiting. Twice as many of these can run
    /// concurrently.
    package static var startsIdleServers: ConcurrencyLimit { .init(semaphore: .startsServers) }

    /// For tests that load the machine enough to delay other tests, or that measure timeliness themselves. No other
    /// test that starts servers runs at the same time.
    package static var exclusive: ConcurrencyLimit {
        .init(semaphore: .startsServers, weight: WeightedSemaphore.startsServers.permits)
    }

    /// For tests that use `#expect(processExitsWith:)`, which blocks a thread until the child process exits.
    package static var runsInOwnProcess: ConcurrencyLimit { .init(semaphore: .processes, hasOwnThread: true) }

    /// For long CPU-bound tests that do not suspend.
    package static var cpuBound: ConcurrencyLimit {
        // In a release build, these tests explore millions of states.
        .init(semaphore: .computations, hasOwnThread: true, limit: .seconds(60 * 60))
    }
}

/// Waits until tasks are being scheduled promptly. At the start of a test run, hundreds of CPU-bound tests are queued
/// on the cooperative thread pool. A test whose task waits there for seconds would lose its leases and see its requests
/// time out.
private func waitUntilTasksRunPromptly(within limit: Duration) async throws {
    try await waitUntil(within: limit) {
        await ContinuousClock().measure { await Task.yield() } <= .milliseconds(50)
    }
}

extension WeightedSemaphore {
    fileprivate static let lightweight = WeightedSemaphore(permits: processors * 4)
    fileprivate static let startsServers = WeightedSemaphore(permits: 8)
    fileprivate static let processes = WeightedSemaphore(permits: processors)
    fileprivate static let computations = WeightedSemaphore(permits: max(1, processors / 2))

    private static let processors = sysconf(Int32(_SC_NPROCESSORS_ONLN))
}
