import TestSupport
import Testing
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// The writes that keys and sweeps cost the servers.
@Suite(.lightweight) struct KeyCostTests {
    private let ensemble = MemoryEnsemble()
    private let emptyQueue = Array("zookeeper-locks 1\n".utf8)

    @Test(arguments: [1, 2, 40]) func unusedKeysAreEnteredWithOneWrite(count: Int) async throws {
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

    /// The first calls find no parent, and so do not create the paths together with their znodes.
    @Test(arguments: [1, 40]) func reusedKeysTakeTwoRequestsAndLeaveNoPath(count: Int) async throws {
        try await InterceptedEnsemble().with { client, interceptor in
            let (accounts, keys) = (try client.keyedLock("/accounts"), (0..<count).map { "\($0)" })
            let requests = Locked(0)
            interceptor.setRule { request in
                guard case .commit(let operations) = request else {
                    if request.path?.parent == accounts.path { requests.withLock { $0 += 1 } }
                    return .forward
                }
                let changesKeys = operations.contains { $0.createsOrDeletes && $0.path.string.hasPrefix("/accounts/") }
                if changesKeys { requests.withLock { $0 += 1 } }
                return .forward
            }
            // A sweep or a cleanup can add requests to some of the calls.
            try await waitUntil(every: .zero) {
                requests.withLock { $0 = 0 }
                for _ in 0..<3 { try await accounts.withLocks(keys) { _ in } }
                return requests.withLock(\.self) == 6
            }
            #expect(try await client.children(accounts.path) == [])
        }
    }

    enum Obstacle: CaseIterable { case waiter, data }

    @Test(arguments: [["b"], ["a", "b", "c"]], Obstacle.allCases)
    func releaseKeepsOnlyThePathThatAnotherClientUses(keys: [String], obstacle: Obstacle) async throws {
        try await ensemble.with { client in
            try await ensemble.with { other in
                let accounts = try client.keyedLock("/accounts")
                try await client.create(accounts.path)
                let lease = try await accounts.acquire(keys)
                let used = try accounts.path(of: "b")
                let waiter = obstacle == .waiter ? Task { try await other.keyedLock("/accounts").acquire("b") } : nil
                try await waitUntil { try await client.queue(of: used).entries.count == (waiter == nil ? 1 : 2) }
                if obstacle == .data { try await other.set(used, data: [7]) }

                await lease.release()
                let next = try await waiter?.value
                try await waitForChildren(of: accounts.path, client, count: 1)
                #expect(try await client.queue(of: used).entries.map(\.node) == [next?.node].compactMap(\.self))
                if obstacle == .data { #expect(try await client.get(used).data == [7]) }
                await next?.release()
            }
        }
    }

    @Test func constantlyUsedKeyKeepsAnApplicationsData() async throws {
        try await ensemble.with { client in
            let accounts = try client.keyedLock("/accounts")
            try await client.create(accounts.path)
            let path = try await client.create(accounts.path(of: "a"), data: [7]).path
            let keys = try #require(client.currentSession).services.keys
            for _ in 0..<5 {
                keys.table.withLock { $0.forgetContention() }
                try await accounts.withLock("a") { _ in }
            }
            #expect(try await client.get(path).data == [7])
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
