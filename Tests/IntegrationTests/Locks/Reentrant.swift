import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperMutex

/// Provides a reentrant lock on the shared server.
enum Reentrant {
    static let options: DistributedLock.Options = {
        var options = DistributedLock.Options()
        options.isReentrant = true
        return options
    }()

    static func withLock(_ body: (DistributedLock) async throws -> Void) async throws {
        try await SharedServer.withClient { client in
            try await body(try client.lock("/lock", options: options))
            try await expectNoChildren(at: NodePath("/lock"), client)
        }
    }
}

/// Records the largest number of tasks that are in a critical section at the same time.
final class ConcurrencyTracker: Sendable {
    private let state = Locked((now: 0, peak: 0))

    func occupy() async {
        state.withLock { state in
            state.now += 1
            state.peak = max(state.peak, state.now)
        }
        for _ in 0..<20 { await Task.yield() }
        try? await Task.sleep(for: .milliseconds(2))
        state.withLock { $0.now -= 1 }
    }

    var peak: Int { state.withLock { $0.peak } }
}
