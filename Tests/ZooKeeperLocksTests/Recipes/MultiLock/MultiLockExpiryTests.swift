import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// This suite is separate from ``MemoryMultiLockTests``, whose time limit would include the time spent waiting for a
/// child process.
struct MultiLockExpiryTests {
    /// A session can expire on one thread while a contender is joining the queue on another. This race used to leave
    /// waiters stuck, in two out of three runs on a single CPU (`taskset -c 0`).
    ///
    /// The test runs in its own process because a hundred contenders that keep rejoining the queue would saturate the
    /// threads that all clients in a process share.
    @Test(.costly, .runsInOwnProcess) func waitersSurviveRepeatedSessionExpiry() async {
        await #expect(processExitsWith: .success) { try await Self.expireSessionsWhileContendersWait() }
    }

    private static func expireSessionsWhileContendersWait() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { holder in
            try await ensemble.with { client in
                let multiLease = try await holder.multiLock(["/a", "/b", "/c"]).acquire()
                let singleLease = try await holder.lock("/d").acquire()
                try await withThrowingTaskGroup { group in
                    for _ in 0..<50 {
                        group.addTask { try await client.multiLock(["/a", "/b", "/c"]).withLocks { _ in } }
                        group.addTask { try await client.lock("/d").withLock { _ in } }
                    }
                    try await waitForChildren(of: NodePath("/a"), client, count: 51)
                    // Expire the session at arbitrary moments. The call fails if the client is between sessions.
                    for _ in 0..<300 {
                        try? await ensemble.expireSession(of: client)
                        try await Task.sleep(for: .microseconds(300))
                    }
                    await multiLease.release()
                    await singleLease.release()
                    try await group.waitForAll()
                }
                for path in ["/a", "/b", "/c", "/d"] { try await expectNoChildren(at: NodePath(path), client) }
            }
        }
    }
}
