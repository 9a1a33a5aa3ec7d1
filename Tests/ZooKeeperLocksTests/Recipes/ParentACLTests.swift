import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Tests the znodes that recipes create implicitly: parent znodes get an open ACL, and a recreated chroot is
/// persistent.
@Suite(.lightweight) struct ParentACLTests {
    struct Recipe: Sendable, CustomTestStringConvertible {
        var testDescription: String
        /// The paths that must get the ACL passed to the recipe.
        var privatePaths: [String] = ["/new/a"]
        var use: @Sendable (ZooKeeperClient, [ACL]) async throws -> Void
    }

    private static func options(_ acl: [ACL]) -> DistributedLock.Options {
        var options = DistributedLock.Options()
        options.acl = acl
        return options
    }

    static let recipes = [
        Recipe(testDescription: "lock") { try await $0.lock("/new/a", options: options($1)).withLock { _ in } },
        Recipe(testDescription: "read/write lock") {
            try await $0.readWriteLock("/new/a", options: options($1)).readLock.withLock { _ in }
        },
        Recipe(testDescription: "semaphore") {
            try await $0.semaphore("/new/a", permits: 2, options: options($1)).withPermits { _ in }
        },
        Recipe(testDescription: "semaphore with a changed permit count") {
            try await $0.semaphore("/new/a", permits: 2, replacing: 3, options: options($1)).withPermits { _ in }
        },
        Recipe(testDescription: "multi-lock", privatePaths: ["/new/a", "/new/b"]) {
            try await $0.multiLock(["/new/a", "/new/b"], options: options($1)).withLocks { _ in }
        },
        Recipe(testDescription: "striped lock", privatePaths: ["/new/a", "/new/a/stripe-00000"]) {
            try await $0.stripedLock("/new/a", stripes: 1, options: options($1)).withLock("key") { _ in }
        },
        Recipe(testDescription: "election") { client, acl in
            var options = LeaderElection.Options()
            options.acl = acl
            try await client.election("/new/a", options: options).withLeadership { _ in }
        },
        Recipe(testDescription: "claims", privatePaths: ["/new/a", "/new/a/claims", "/new/a/attempts"]) { client, acl in
            var options = BatchClaim.Options()
            options.acl = acl
            await (try await client.batchClaim("/new/a", options: options).claim(["one"], upTo: 1)).release()
        },
        Recipe(testDescription: "run once", privatePaths: ["/new/a", "/new/a/result"]) { client, acl in
            var options = RunOnce.Options()
            options.acl = acl
            let value = try await client.runOnce("/new/a", options: options).value { _ in [7] }
            #expect(value == [7])
        },
        Recipe(testDescription: "ensureExists") { try await $0.ensureExists(NodePath("/new/a"), acl: $1) },
        Recipe(testDescription: "createIfMissing") { try await $0.createIfMissing(NodePath("/new/a"), acl: $1) },
    ]

    @Test(arguments: recipes) func privatePathGetsParentsWithOpenACL(recipe: Recipe) async throws {
        let ensemble = MemoryEnsemble()
        var configuration = MemoryEnsemble.testConfiguration
        configuration.credentials = [.digest(user: "ann", password: "a")]
        try await ensemble.with(configuration) { ann in
            try await recipe.use(ann, [.creator])
            #expect(try await ann.acl(of: NodePath("/new")).acl == [.open])
            for path in recipe.privatePaths {
                #expect(try await ann.acl(of: NodePath(path)).acl == [.digest(user: "ann", password: "a")], "\(path)")
            }
        }
        try await ensemble.with { try await $0.lock("/new/c").withLock { _ in } }
    }

    @Test func digestACLWithPlainPasswordIsRejectedBeforeCreatingZnodes() async throws {
        try await MemoryEnsemble().with { client in
            for recipe in Self.recipes {
                let error = await #expect(throws: (any Error).self, "\(recipe.testDescription)") {
                    try await recipe.use(client, [ACL(.all, scheme: "digest", id: "shop:secret")])
                }
                let cause = (error as? LockError)?.session ?? error as? ZooKeeperError
                #expect(cause?.code == .invalidACL, "\(recipe.testDescription): \(error as Any)")
                #expect("\(error as Any)".contains("ACL.digest(user:password:)"))
                #expect(!"\(error as Any)".contains("secret"))
            }
            let made = try await client.exists(NodePath("/new"))
            #expect(made == nil)
        }
    }

    /// The path would keep its unusable ACL and lock out the application even after its configuration was corrected.
    @Test func aclWithoutCreatePermissionIsRejectedBeforeCreatingZnodes() async throws {
        try await MemoryEnsemble().with { client in
            // Skip `ensureExists` and `createIfMissing`: a znode that the caller creates explicitly may have any
            // permissions.
            for recipe in Self.recipes.dropLast(2) {
                let error = await #expect(throws: LockError.self, "\(recipe.testDescription)") {
                    try await recipe.use(client, [.readable, ACL(.write, scheme: "world", id: "anyone")])
                }
                #expect(error?.session?.code == .invalidACL, "\(recipe.testDescription): \(error as Any)")
                #expect("\(error as Any)".contains("does not grant 'create'"))
            }
            let made = try await client.exists(NodePath("/new"))
            #expect(made == nil)
            // If the lock's path already exists, the ACL applies only to the contender's znode, which does not need the
            // `create` permission.
            try await client.create(NodePath("/made"))
            var options = DistributedLock.Options()
            options.acl = [.readable]
            try await client.lock("/made", options: options).withLock { _ in }
        }
    }

    @Test func digestACLAdmitsOnlyAuthenticatedUser() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            try await client.create(NodePath("/shop"), acl: [.digest(user: "shop", password: "secret")])
            await expect(.notAuthorized) { try await client.children(NodePath("/shop")) }
            try await client.authenticate(.digest(user: "shop", password: "secret"))
            #expect(try await client.children(NodePath("/shop")) == [])
        }
    }

    /// A container znode would be deleted along with its last lock, after which no client could connect with that
    /// chroot.
    @Test func deletedChrootIsRecreatedAsPersistent() async throws {
        let ensemble = MemoryEnsemble(containerCheckInterval: .milliseconds(50))
        var configuration = MemoryEnsemble.testConfiguration
        configuration.servers = "memory:2181/app"
        try await ensemble.with { outside in
            let root = try NodePath("/app")
            try await outside.create(root)
            let inside = try await ensemble.connect(configuration)
            for make in [
                { try await $0.lock("/jobs").withLock { _ in } },
                { try await $0.ensureExists(NodePath("/jobs")) },
            ] as [@Sendable (ZooKeeperClient) async throws -> Void] {
                // Simulate the deletion of a chroot that was originally created as a container.
                try await outside.delete(root)
                try await make(inside)
                let stat = try #require(try await outside.exists(root))
                #expect(stat.ephemeralOwner == 0, "the chroot should be persistent")
                try await inside.deleteIfExists(NodePath("/jobs"))
            }
            try await outside.delete(root)
            await inside.close()
            let error = await #expect(throws: ZooKeeperError.self) { try await ensemble.connect(configuration) }
            #expect(error?.code == .chrootMissing)
            #expect("\(error as Any)".contains("zklock create-root --servers memory:2181/app"), "\(error as Any)")
        }
    }

    private static let otherRecipes = [
        Recipe(testDescription: "keyed lock") {
            try await $0.keyedLock("/new/a", options: options($1)).withLock("key") { _ in }
        },
        Recipe(testDescription: "key under an existing path") {
            try await $0.keyedLock("/new", options: options($1)).withLock("a") { _ in }
        },
        Recipe(testDescription: "many keys under an existing path") {
            try await $0.keyedLock("/new", options: options($1)).withLocks((0..<40).map(String.init)) { _ in }
        },
        job(at: "/new/a"), job(at: "/new"),
    ]

    private static func job(at path: String) -> Recipe {
        Recipe(testDescription: "scheduled job at \(path)") { client, acl in
            let job = try client.schedule(path, every: .seconds(1), options: .init(acl: acl))
            let (runs, continuation) = AsyncThrowingStream.makeStream(of: Void.self)
            let instance = Task {
                do { try await job.run { _, _ in continuation.finish() } } catch {
                    continuation.finish(throwing: error)
                }
            }
            for try await _ in runs {}
            instance.cancel()
            await instance.value
        }
    }

    @Test(arguments: recipes.dropLast(2) + otherRecipes, [[], [ACL.readable]])
    func mistypedACLLeavesNoPath(_ recipe: Recipe, others: [ACL]) async throws {
        let ensemble = MemoryEnsemble()
        var configuration = MemoryEnsemble.testConfiguration
        configuration.credentials = [.digest(user: "shop", password: "secret")]
        try await ensemble.with(configuration) { client in
            try await client.create("/new", acl: [.loopback])
            let error = await #expect(throws: (any Error).self) {
                try await recipe.use(client, [.digest(user: "shpo", password: "secret")] + others)
            }
            #expect("\(error as Any)".contains("notAuthorized"))
        }
        try await ensemble.with(configuration) { client in
            #expect(try await client.children("/new") == [])
            try await recipe.use(client, [.digest(user: "shop", password: "secret")] + others)
        }
    }
}
