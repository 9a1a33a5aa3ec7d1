import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Repeated calls that do not wait.
@Suite(.lightweight) struct PollingTests {
    enum Recipe: CaseIterable {
        case lock, turns, key, keys, multiLock, stripe, reader, writer, permits

        /// - Parameter isHolder: Whether to acquire the lease that blocks the other calls.
        func acquire(_ client: ZooKeeperClient, isHolder: Bool = false) async throws -> Lease {
            switch self {
            case .lock: try await client.lock("/p/b").acquire(timeout: .zero)
            case .turns:
                try await client.lock(
                    "/p/b", options: .init(fairness: isHolder ? .strict : .perProcess(maxConsecutive: 2))
                ).acquire(timeout: .zero)
            case .key: try await client.keyedLock("/p").acquire("b", timeout: .zero)
            case .keys: try await client.keyedLock("/p").acquire(isHolder ? ["b"] : ["a", "b"], timeout: .zero)
            case .multiLock: try await client.multiLock(isHolder ? ["/p/b"] : ["/p/a", "/p/b"]).acquire(timeout: .zero)
            case .stripe: try await client.stripedLock("/p", stripes: 4).acquire(["b"], timeout: .zero)
            case .reader where isHolder, .writer where !isHolder:
                try await client.readWriteLock("/p").writeLock.acquire(timeout: .zero)
            case .reader, .writer: try await client.readWriteLock("/p").readLock.acquire(timeout: .zero)
            case .permits: try await client.semaphore("/p", permits: 3).acquire(permits: 2, timeout: .zero)
            }
        }
    }

    private let ensemble = MemoryEnsemble()

    /// A long session timeout keeps the client's memory of a busy queue from expiring on a slow machine.
    private func withClient(_ body: (ZooKeeperClient) async throws -> Void) async throws {
        try await ensemble.with {
            try await body($0)
        }
    }

    @Test(arguments: Recipe.allCases) func onlyTheFirstCallEntersABusyQueue(recipe: Recipe) async throws {
        try await withClient { client in
            let held = try await recipe.acquire(client, isHolder: true)
            let path = try #require(held.node.parent)
            let busy = LockError.timedOut(path, ahead: 1, holder: nil)
            await #expect(throws: busy) { try await recipe.acquire(client) }
            let before = try await client.exists(path)?.cversion
            for _ in 0..<3 { await #expect(throws: busy) { try await recipe.acquire(client) } }
            #expect(try await client.exists(path)?.cversion == before)
            await held.release()
            try await recipe.acquire(client).release()
        }
    }

    @Test func grantMakesTheNextCallEnterWithoutReading() async throws {
        try await withClient { client in
            let lock = try client.lock("/p")
            for _ in 0..<2 {
                let held = try #require(try await lock.tryAcquire())
                let before = try await client.exists(lock.path)?.cversion
                #expect(try await lock.tryAcquire() == nil)
                #expect(try await client.exists(lock.path)?.cversion != before)
                await held.release()
            }
        }
    }

    @Test func busyQueueHidesNeitherAMissingPermissionNorAShutdown() async throws {
        try await withClient { client in
            let lock = try client.lock("/p")
            let held = try await lock.acquire()
            #expect(try await lock.tryAcquire() == nil)
            try await client.setACL([ACL([.read, .delete], scheme: "world", id: "anyone")], of: lock.path)
            let denial = await #expect(throws: LockError.self) { try await lock.tryAcquire() }
            #expect(denial?.session?.code == .notAuthorized)
            await held.release()

            let other = try client.lock("/q")
            let lease = try await other.acquire()
            #expect(try await other.tryAcquire() == nil)
            async let shutdown: Void = client.shutDown()
            // This wait ends when the shutdown begins.
            _ = try? await other.acquire()
            let error = await #expect(throws: LockError.self) { try await other.tryAcquire() }
            #expect(error?.category == .shuttingDown)
            await lease.release()
            await shutdown
        }
    }

    @available(macOS 26, *) @Test func checkEndsOnCancellationAndSurvivesALostResponse() async throws {
        try await withClient { client in
            let lock = try client.lock("/p")
            let held = try await lock.acquire()
            #expect(try await lock.tryAcquire() == nil)
            await held.release()
            await ensemble.whilePaused {
                let call = Task.immediate { try await lock.tryAcquire() }
                call.cancel()
                await #expect(throws: LockError.cancelled(lock.path)) { try await call.value }
            }
            try await ensemble.dropNextReply(of: client)
            try await #require(try await lock.tryAcquire()).release()
            try await expectNoChildren(at: lock.path, client)
        }
    }

    @Test func busyQueueHidesNeitherAMismatchNorAPosition() async throws {
        try await withClient { client in
            let semaphore = try client.semaphore("/p", permits: 3)
            let held = try await semaphore.acquire(permits: 3)
            #expect(try await semaphore.tryAcquire() == nil)
            await #expect(throws: LockError.permitsDisagree(semaphore.path, expected: 2, found: 3)) {
                try await client.semaphore("/p", permits: 2).tryAcquire()
            }
            let positions = Recorder<Int>()
            _ = try? await semaphore.acquire(timeout: .zero, onPosition: { _ = positions.append($0.ahead) })
            #expect(positions.all == [1])
            await held.release()
        }
    }
}
