import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Tests the calls of `withWatchdog` that end without a kill. `WatchdogProcessTests` has the others.
@Suite(.lightweight) struct WatchdogTests {
    private struct Failure: Error {}

    private func withClient(_ body: (ZooKeeperClient) async throws -> Void) async throws {
        let client = try await MemoryEnsemble.allowingLongSessions().connect(InterceptedEnsemble.patient)
        try await body(client)
        await client.close()
    }

    #if PORTABLE
    @Test func closureDoesNotRunOnOtherSystems() async throws {
        try await withClient { client in
            let error = await #expect(throws: LockError.self) {
                try await client.lock("/resource").withLock { lease in
                    try lease.withWatchdog { _ = Issue.record("the closure ran unprotected") }
                }
            }
            #expect(error?.category == .misconfigured)
        }
    }
    #else
    @Test(arguments: HoldingRecipe.allCases) func closureReturnsOrThrowsInEveryRecipe(_ recipe: HoldingRecipe)
        async throws
    {
        try await withClient { client in
            try await recipe.run(on: client) { lease in
                let plain = try lease.withWatchdog { try lease.withWatchdog { 1 } }
                let suspending = try await lease.withWatchdog { await Task { 2 }.value }
                #expect([plain, suspending] == [1, 2])
                #expect(throws: Failure.self) { try lease.withWatchdog { throw Failure() } }
                await #expect(throws: Failure.self) {
                    try await lease.withWatchdog { try await Task { throw Failure() }.value }
                }
            }
        }
    }

    @Test func endedWatchdogDoesNotKeepADroppedLeaseFromBeingReleased() async throws {
        try await withClient { client in
            try await client.lock("/resource").acquire().withWatchdog {}
            try await waitForChildren(of: NodePath("/resource"), client, count: 0)
            #expect(try await client.queue(of: "/resource").entries.isEmpty)
        }
    }
    #endif

    @Test func closureDoesNotRunUnderALostLease() async throws {
        try await withClient { client in
            let lease = try await client.lock("/resource").acquire()
            await client.close()
            #expect(throws: LockError.lost(lease.path, .clientClosed, token: lease.fencingToken)) {
                try lease.withWatchdog { _ = Issue.record("the closure ran without the lock") }
            }
        }
    }
}
