import Testing
import ZooKeeper
import ZooKeeperLocks

/// The behaviour version of every client whose test does not choose one. `ZOOKEEPER_LOCKS_BEHAVIOR` selects it.
package var testedBehavior: ZooKeeperClient.BehaviorVersion { .fromEnvironment }

/// Oldest first.
package var allBehaviors: [ZooKeeperClient.BehaviorVersion] { ZooKeeperClient.BehaviorVersion.newestFirst.reversed() }

/// A timeout for a call that must find its lock busy. Since `.v2`, a call that has not seen the queue in time reports
/// an outage instead, so this allows for a round trip and a stall of the machine.
package var busyTimeout: Duration { testedBehavior == .v1 ? .milliseconds(50) : .seconds(3) }

extension Error {
    /// Whether this is the error of a wait for `path` that timed out before the servers responded.
    package func isTimeoutWithoutResponse(of path: NodePath) -> Bool {
        guard let error = self as? LockError else { return false }
        return testedBehavior == .v1
            ? error == .timedOut(path, ahead: nil, holder: nil)
            : error.session?.code == .requestTimedOut && error.category == .unavailable
    }

    /// Whether this is the error of a cancelled wait for `path` in a method with untyped `throws`, such as `withLock`.
    package func isUntypedCancellation(of path: NodePath) -> Bool {
        testedBehavior == .v1 ? self as? LockError == .cancelled(path) : self is CancellationError
    }
}

/// Expects `task` to fail because its wait for `path` was cancelled in a method with untyped `throws`.
package func expectUntypedCancellation<R>(
    of task: Task<R, any Error>, at path: NodePath, sourceLocation: SourceLocation = #_sourceLocation
) async {
    do {
        _ = try await task.value
        Issue.record("expected a cancellation, but no error was thrown", sourceLocation: sourceLocation)
    } catch {
        #expect(error.isUntypedCancellation(of: path), "\(error)", sourceLocation: sourceLocation)
    }
}
