import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// What is made above a path is for everybody, and what a client begins in stays.
@Suite(.light) struct ParentRightsTests {
    struct Recipe: Sendable, CustomTestStringConvertible {
        var testDescription: String
        /// What has to belong to the recipe's user alone.
        var own: [String] = ["/new/a"]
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
        Recipe(testDescription: "semaphore of another number") {
            try await $0.semaphore("/new/a", permits: 2, replacing: 3, options: options($1)).withPermits { _ in }
        },
        Recipe(testDescription: "multi-lock", own: ["/new/a", "/new/b"]) {
            try await $0.multiLock(["/new/a", "/new/b"], options: options($1)).withLocks { _ in }
        },
        Recipe(testDescription: "striped lock", own: ["/new/a", "/new/a/stripe-00000"]) {
            try await $0.stripedLock("/new/a", stripes: 1, options: options($1)).withLock("key") { _ in }
        },
        Recipe(testDescription: "election") { client, acl in
            var options = LeaderElection.Options()
            options.acl = acl
            try await client.election("/new/a", options: options).withLeadership { _ in }
        },
        Recipe(testDescription: "claims", own: ["/new/a", "/new/a/claims", "/new/a/attempts"]) { client, acl in
            var options = BatchClaim.Options()
            options.acl = acl
            await (try await client.batchClaim("/new/a", options: options).claim(["one"], upTo: 1)).release()
        },
        Recipe(testDescription: "run once", own: ["/new/a", "/new/a/lock", "/new/a/result"]) { client, acl in
            var options = RunOnce.Options()
            options.acl = acl
            let value = try await client.runOnce("/new/a", options: options).value { _ in [7] }
            #expect(value == [7])
        },
        Recipe(testDescription: "ensureExists") { try await $0.ensureExists(NodePath("/new/a"), acl: $1) },
        Recipe(testDescription: "createIfMissing") { try await $0.createIfMissing(NodePath("/new/a"), acl: $1) },
    ]

    @Test(arguments: recipes) func aPrivatePathLeavesWhatIsAboveToEverybody(recipe: Recipe) async throws {
        let ensemble = MemoryEnsemble()
        var configuration = MemoryEnsemble.configuration
        configuration.credentials = [.digest(user: "ann", password: "a")]
        try await ensemble.with(configuration) { ann in
            try await recipe.use(ann, [.creator])
            #expect(try await ann.acl(of: NodePath("/new")).acl == [.open])
            for path in recipe.own {
                #expect(try await ann.acl(of: NodePath(path)).acl == [.digest(user: "ann", password: "a")], "\(path)")
            }
        }
        try await ensemble.with { try await $0.lock("/new/c").withLock { _ in } }
    }

    @Test func aPasswordInPlaceOfItsHashIsRefusedBeforeAnythingIsMade() async throws {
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

    /// The path would stay, and keep the corrected program out, too.
    @Test func rightsThatShutEverybodyOutAreRefusedBeforeAnythingIsMade() async throws {
        try await MemoryEnsemble().with { client in
            // Znodes that somebody makes by themselves need not let anybody in.
            for recipe in Self.recipes.dropLast(2) {
                let error = await #expect(throws: LockError.self, "\(recipe.testDescription)") {
                    try await recipe.use(client, [.readable, ACL(.write, scheme: "world", id: "anyone")])
                }
                #expect(error?.session?.code == .invalidACL, "\(recipe.testDescription): \(error as Any)")
                #expect("\(error as Any)".contains("grant nobody 'create'"))
            }
            let made = try await client.exists(NodePath("/new"))
            #expect(made == nil)
            // Where somebody else has made the path, its own znode needs no such rights.
            try await client.create(NodePath("/made"))
            var options = DistributedLock.Options()
            options.acl = [.readable]
            try await client.lock("/made", options: options).withLock { _ in }
        }
    }

    @Test func aComputedDigestLetsItsUserInAndNobodyElse() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            try await client.create(NodePath("/shop"), acl: [.digest(user: "shop", password: "secret")])
            await expect(.notAuthorized) { try await client.children(NodePath("/shop")) }
            try await client.authenticate(.digest(user: "shop", password: "secret"))
            #expect(try await client.children(NodePath("/shop")) == [])
        }
    }

    /// A container would go with the last of its locks, and nobody could begin there any more.
    @Test func theRootOfAClientIsMadeToStay() async throws {
        let ensemble = MemoryEnsemble(containerCheckInterval: .milliseconds(50))
        var configuration = MemoryEnsemble.configuration
        configuration.servers = "memory:2181/app"
        try await ensemble.with { outside in
            let root = try NodePath("/app")
            try await outside.create(root)
            let inside = try await ensemble.connect(configuration)
            for make in [
                { try await $0.lock("/jobs").withLock { _ in } },
                { try await $0.ensureExists(NodePath("/jobs")) },
            ] as [@Sendable (ZooKeeperClient) async throws -> Void] {
                // Whoever made it may have made it as a container.
                try await outside.delete(root)
                try await make(inside)
                let stat = try #require(try await outside.exists(root))
                #expect(stat.ephemeralOwner == 0, "not persistent")
                try await inside.deleteIfExists(NodePath("/jobs"))
            }
            try await outside.delete(root)
            await inside.close()
            let error = await #expect(throws: ZooKeeperError.self) { try await ensemble.connect(configuration) }
            #expect(error?.code == .chrootMissing)
            #expect("\(error as Any)".contains("zklock create-root --servers memory:2181/app"), "\(error as Any)")
        }
    }
}
