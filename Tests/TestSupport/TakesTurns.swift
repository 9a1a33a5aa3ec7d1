import Testing

#if canImport(Glibc)
import Glibc
#else
import Darwin
#endif

/// Lets only so many of the tests with this trait run at a time, and cancels what hangs. `.timeLimit` would do as a limit only where nobody waits
/// for a turn: it counts the wait, too, which on a slow machine is longer than any test.
package struct TakesTurns: TestTrait, SuiteTrait, TestScoping {
    fileprivate let gate: Gate
    fileprivate var weight = 1
    /// Whether each test runs on a ``ThreadExecutor``.
    fileprivate var hasOwnThread = false
    fileprivate var limit = Duration.seconds(15 * 60)

    package var isRecursive: Bool { true }

    package func provideScope(
        for test: Test, testCase: Test.Case?, performing function: @Sendable () async throws -> Void
    ) async throws {
        // Once for each case, not for the suite around it.
        guard testCase != nil else { return try await function() }
        await gate.enter(weight)
        defer { gate.leave(weight) }
        if !hasOwnThread { await untilTasksAreInTime() }
        try await withoutActuallyEscaping(function) { function in
            // Told at once: what ignores the cancellation never ends, and nobody behind it would know why.
            try await within(limit, atLimit: { Issue.record("not over \(limit) after its turn came") }) {
                guard hasOwnThread else { return try await function() }
                try await withTaskExecutorPreference(ThreadExecutor()) { try await function() }
            }
        }
    }
}

extension Trait where Self == TakesTurns {
    /// For tests in memory, or on a server that they share. There are hundreds, and if all of them began at once, each would wait for a
    /// processor for longer than its leases last.
    package static var light: TakesTurns { .init(gate: .light) }

    /// For tests that start servers of their own: twenty of those on two cores make every timeout a matter of luck.
    package static var weighty: TakesTurns { .init(gate: .weighty, weight: 2) }

    /// For tests that start servers of their own and then mostly wait: twice as many of these may run at a time.
    package static var patient: TakesTurns { .init(gate: .weighty) }

    /// For tests that load the machine so much that everybody else would be late, or whose subject is to be in time: no other one that
    /// starts servers runs meanwhile.
    package static var alone: TakesTurns { .init(gate: .weighty, weight: Gate.weighty.permits) }

    /// For tests that run in a process of their own, with `#expect(processExitsWith:)`, which blocks a thread until that process has ended.
    package static var runsInOwnProcess: TakesTurns { .init(gate: .processes, hasOwnThread: true) }

    /// For tests that compute for long without a pause.
    package static var computes: TakesTurns {
        // In a release build these search millions of states.
        .init(gate: .computations, hasOwnThread: true, limit: .seconds(60 * 60))
    }
}

/// Waits until tasks run as soon as they are due. When the tests begin, hundreds of them that only compute stand in line for the few threads that
/// all tasks share, and a test whose task waits there for seconds loses its leases and its requests.
private func untilTasksAreInTime() async {
    var due = ContinuousClock.now
    repeat {
        due = .now
        await Task.yield()
    } while ContinuousClock.now - due > .milliseconds(50)
}

extension Gate {
    fileprivate static let light = Gate(permits: processors * 4)
    fileprivate static let weighty = Gate(permits: 8)
    fileprivate static let processes = Gate(permits: processors)
    fileprivate static let computations = Gate(permits: max(1, processors / 2))

    private static let processors = sysconf(Int32(_SC_NPROCESSORS_ONLN))
}
