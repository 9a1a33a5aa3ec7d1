import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

@Suite(.lightweight) struct PathKeyTests {
    @Test(arguments: ["acme", "https://example.com/a?b=c", "..", "größe\u{0}", String(repeating: "/", count: 1024)])
    func anyKeyGetsASemaphoreOfItsOwn(key: String) async throws {
        try await MemoryEnsemble().with { client in
            let path = try NodePath("/exports").appending(key: key)
            #expect(try path == client.keyedLock("/exports").path(of: key))
            #expect(KeyedLock.key(of: path) == key)
            let (own, other) = (
                try client.semaphore(path, permits: 1), try NodePath("/exports").appending(key: "other")
            )
            try await own.withPermits { _ in
                let second = try await own.tryAcquire()
                #expect(second == nil)
                #expect(try await client.semaphore(other, permits: 1).withPermitsIfAvailable { _ in true } == true)
            }
        }
    }

    @Test func emptyKeyAndOverlongPathAreRejected() async throws {
        await expect(.invalidArgument) { try NodePath.root.appending(key: "") }
        await expect(.invalidArgument) { try NodePath.root.appending(key: String(repeating: "a", count: 1025)) }
        let long = try NodePath("/" + String(repeating: "a", count: 4000))
        await expect(.invalidPath) { try long.appending(key: String(repeating: "/", count: 100)) }
    }
}
