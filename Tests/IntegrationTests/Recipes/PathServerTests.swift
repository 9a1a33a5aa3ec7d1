import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Tests against real servers how paths are created, including their ACLs, and how their permit and stripe counts
/// change.
@Suite(.startsServers) struct PathServerTests {
    @Test(arguments: ["se:cret ü", String(repeating: "long ", count: 30)])
    func theServerComputesTheSameDigest(password: String) async throws {
        try await SharedServer.withRoot { configuration in
            func client(_ user: String, _ password: String) async throws -> ZooKeeperClient {
                var configuration = configuration
                configuration.credentials = [.digest(user: user, password: password)]
                return try await ZooKeeperClient.connect(configuration)
            }
            let shop = try await client("shop", password)
            var options = DistributedLock.Options()
            options.acl = [.digest(user: "shop", password: password)]
            try await shop.lock("/parts/mine", options: options).withLock { _ in }
            try await shop.create(NodePath("/creator"), acl: [.creator])
            #expect(try await shop.acl(of: NodePath("/creator")).acl == options.acl)
            let eve = try await client("shop", "secret")
            await expect(.notAuthorized) { try await eve.children(NodePath("/parts/mine")) }
            try await eve.lock("/parts/hers").withLock { _ in }
            await shop.close()
            await eve.close()
        }
    }

    @Test func chrootIsCreatedAsPersistentNode() async throws {
        try await SharedServer.withRoot { configuration in
            var inside = configuration
            inside.servers += "/shop/eu"
            await expect(.chrootMissing) { [inside] in try await ZooKeeperClient.connect(inside) }
            let created = try await Zklock(inside).run(["create-root"])
            #expect(created.status == 0, "\(created.error)")
            try await ZooKeeperClient.createRoot(inside)
            try await ZooKeeperClient.with(inside) { try await $0.lock("/till").withLock { _ in } }
            try await ZooKeeperClient.with(configuration) { client in
                for path in ["/shop", "/shop/eu"] {
                    let stat = try await client.exists(NodePath(path))
                    #expect(stat?.ephemeralOwner == 0, "\(path)")
                }
            }
        }
    }

    @Test func permitAndStripeCountsCanBeChangedWhileInUse() async throws {
        try await SharedServer.withRoot { configuration in
            try await ZooKeeperClient.with(configuration) { client in
                let zklock = try Zklock(configuration)
                let (old, new) = (
                    try client.semaphore("/permits", permits: 3),
                    try client.semaphore("/permits", permits: 2, replacing: 3)
                )
                let held = try await new.acquire(permits: 2)
                let waiter = Task { try await new.acquire() }
                try await waitForChildren(of: old.path, client, count: 3)
                let early = try await zklock.runRetryingConnection([
                    "change", "--permits", "2", "--timeout", "100ms", "/permits",
                ])
                #expect(early.status == 124, "\(early.error)")
                let change = Task { try await zklock.run(["change", "--permits", "2", "/permits"]) }
                try await waitForChildren(of: old.path, client, count: 4)
                let late = Task { try await old.acquire() }
                try await waitForChildren(of: old.path, client, count: 5)
                await held.release()
                await (try await waiter.value).release()
                let changed = try await change.value
                #expect(changed.status == 0, "\(changed.error)")
                await #expect(throws: LockError.permitsDisagree(old.path, expected: 3, found: 2)) {
                    try await late.value
                }
                let run = try await zklock.run(["run", "--permits", "2", "--replacing", "3", "/permits", "--", "true"])
                #expect(run.status == 0, "\(run.error)")

                let orders = try client.stripedLock("/orders", stripes: 5, replacing: 2)
                try await orders.withLocks(["a", "b", "c"]) { _ in }
                let stripes = try await zklock.run(["change", "--stripes", "5", "/orders"])
                #expect(stripes.status == 0, "\(stripes.error)")
                try await orders.withLocks(["a", "b", "c"]) { _ in }
                try await client.stripedLock("/orders", stripes: 5).withLock("a") { _ in }
            }
        }
    }
}
