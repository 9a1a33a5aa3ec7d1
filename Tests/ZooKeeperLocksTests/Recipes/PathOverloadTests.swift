import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

@Suite(.lightweight) struct PathOverloadTests {
    @Test func stringPathsReachTheSameZnodesAndAreValidated() async throws {
        try await MemoryEnsemble().with { client in
            try await client.create("/a", data: [1])
            try await client.update("/a") { ($0 ?? []) + [2] }
            #expect(try await client.get(NodePath("/a")).data == [1, 2])
            var transaction = Transaction()
            try transaction.create("/a/b")
            try await client.commit(transaction)
            #expect(try await client.children("/a") == ["b"])
            await expect(.badVersion) { try await client.delete("/a/b", version: 3) }
            await expect(.invalidPath) { try await client.get("a") }
            await expect(.invalidPath) { try client.changes(of: "") }
            await expect(.invalidPath) { try transaction.check("/a/") }
            await expect(.invalidPath) { try await client.queue(of: "/a//b") }
            await expect(.invalidPath) { try MultiLock(["/a", "b"], client: client) }
        }
    }

    @Test func recipesAcceptBothPathTypes() async throws {
        try await MemoryEnsemble().with { client in
            let path = try NodePath("/lock")
            let lease = try await client.lock(path).acquire()
            #expect(try await DistributedLock("/lock", client: client).tryAcquire() == nil)
            #expect(try await client.multiLock([path]).tryAcquire() == nil)
            #expect(try await client.queue(of: "/lock").ahead(of: lease.node.string) == 0)
            await lease.release()
        }
    }

    /// Each of these expressions would be ambiguous, or have another type, if the overloads were not disfavoured.
    @Test func expressionsWithoutAPathTypeResolveToTheOriginalDeclarations() async throws {
        try await MemoryEnsemble().with { client in
            let (changes, lock) = (client.childrenChanges(of:), client.lock)
            _ = changes(.root)
            let path = try lock("/lock", .init()).path
            #expect(path.string == "/lock")
            await expect(.invalidArgument) { try client.multiLock([]) }
            await expect(.invalidArgument) { try MultiLock([], client: client) }
        }
    }
}
