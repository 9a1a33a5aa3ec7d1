import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Apart from ``MemoryMultiLockTests``, whose time limit would count the wait for a process.
struct MultiLockExpiryTests {
    /// A session may end while it is being entered, on two threads. Found as waiters that were forgotten: on one processor (`taskset -c 0`) in two of
    /// three runs.
    ///
    /// In a process of its own: so many who enter again and again keep the threads busy that all clients of a process share.
    @Test(.runsInOwnProcess) func whoWaitsLivesThroughOneSessionAfterAnother() async {
        await #expect(processExitsWith: .success) { try await Self.expireSessionsOfAHundred() }
    }

    private static func expireSessionsOfAHundred() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { holder in
            try await ensemble.with { client in
                let several = try await holder.multiLock(["/a", "/b", "/c"]).acquire()
                let one = try await holder.lock("/d").acquire()
                try await withThrowingTaskGroup { group in
                    for _ in 0..<50 {
                        group.addTask { try await client.multiLock(["/a", "/b", "/c"]).withLocks { _ in } }
                        group.addTask { try await client.lock("/d").withLock { _ in } }
                    }
                    try await untilChildren(of: NodePath("/a"), client, count: 51)
                    // At any moment, so also where there is none.
                    for _ in 0..<300 {
                        try? await ensemble.expireSession(of: client)
                        try await Task.sleep(for: .microseconds(300))
                    }
                    await several.release()
                    await one.release()
                    try await group.waitForAll()
                }
                for path in ["/a", "/b", "/c", "/d"] { try await expectNobodyLeft(at: NodePath(path), client) }
            }
        }
    }
}
