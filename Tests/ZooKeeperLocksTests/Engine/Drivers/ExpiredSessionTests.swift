import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// `MemoryEnsemble.expireSession(of:)` returns only after the client has processed the expiry.
@Suite(.lightweight) struct ExpiredSessionTests {
    @Test(arguments: HoldingRecipe.allCases.filter { $0 != .election })
    func bodyIsCancelledWhenExpireSessionReturns(_ recipe: HoldingRecipe) async throws {
        for _ in 0..<20 {
            let ensemble = MemoryEnsemble()
            try await ensemble.with { client in
                await #expect(throws: LockError.self) {
                    try await recipe.run(on: client) { lease in
                        try await ensemble.expireSession(of: client)
                        #expect(Task.isCancelled && !lease.isHeld)
                    }
                }
                return
            }
        }
    }

    @Test func disconnectedClientSeesTheExpiryWhenReconnectReturns() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            await #expect(throws: LockError.self) {
                try await client.lock("/lock").withLock { lease in
                    try await ensemble.disconnect(client)
                    try await ensemble.expireSession(of: client)
                    #expect(lease.isHeld)
                    try await ensemble.reconnect(client)
                    #expect(Task.isCancelled && !lease.isHeld)
                }
            }
            return
        }
    }
}
