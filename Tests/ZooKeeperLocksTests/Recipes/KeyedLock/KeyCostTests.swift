import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// The writes that keys and sweeps cost the servers.
@Suite(.lightweight) struct KeyCostTests {
    private let ensemble = MemoryEnsemble()
    private let emptyQueue = Array("zookeeper-locks 1\n".utf8)

    @Test(arguments: [1, 2, 32]) func unusedKeysAreEnteredWithOneWrite(count: Int) async throws {
        try await ensemble.with { client in
            let (accounts, keys) = (try client.keyedLock("/accounts"), (0..<count).map { "\($0)" })
            try await client.create(accounts.path)
            let lease = try await accounts.acquire(keys)
            for key in keys {
                #expect(try await client.exists(accounts.path(of: key))?.czxid == lease.fencingToken.rawValue)
            }
            await lease.release()
            try await waitForChildren(of: accounts.path, client, count: 0)
        }
    }

    @Test func existingKeyPathsNeedNoPermissionToCreateThem() async throws {
        try await ensemble.with { client in
            for path in ["/accounts", "/accounts/a", "/accounts/b"] { try await client.create(NodePath(path)) }
            try await client.setACL([.readable], of: "/accounts")
            #expect(try await client.keyedLock("/accounts").withLocks(["a", "b"]) { $0.isHeld })
        }
    }

    @Test func sweepOfAnExitingClientDeletesOnlyOldPaths() async throws {
        try await ensemble.with { other in
            let parent = try await other.create(NodePath("/orders")).path
            await ensemble.moveClock(by: .seconds(-3600))
            try await other.create(NodePath("/orders/old"), data: emptyQueue)
            await ensemble.moveClock(by: .seconds(7200))
            try await other.create(NodePath("/orders/young"), data: emptyQueue)
            let start = ContinuousClock.now
            try await ensemble.with { try await $0.keyedLock(parent).withLock("own") { _ in } }
            let remaining = try await other.children(parent)
            // On a stalled machine, the client can last long enough to see that the young path stays empty.
            #expect(remaining == ["young"] || remaining == [] && .now - start >= .seconds(1))
        }
    }

    @Test func sweepLeavesTheOwnerOfAnEmptyPathTimeToDeleteIt() async throws {
        try await ensemble.with { client in
            let parent = try await client.create(NodePath("/orders")).path
            try await client.create(NodePath("/orders/released"), data: emptyQueue)
            let start = ContinuousClock.now
            try await client.keyedLock(parent).withLock("own") { _ in }
            try await waitForChildren(of: parent, client, count: 0)
            #expect(.now - start >= .seconds(1))
        }
    }
}
