import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

@Suite(.lightweight) struct ACLAnchorTests {
    enum Recipe: CaseIterable {
        case key, keys

        /// Uses the recipe below `parent`.
        func use(_ name: String, in parent: String = "/p", acl: [ACL] = [.creator], _ client: ZooKeeperClient)
            async throws
        {
            let keyed = KeyedLock.Options(acl: acl)
            switch self {
            case .key: try await client.keyedLock(parent, options: keyed).withLock(name) { _ in }
            case .keys: try await client.keyedLock(parent, options: keyed).withLocks([name, name + "'"]) { _ in }
            }
        }
    }

    private let ensemble = InterceptedEnsemble()
    private let lines = Recorder<String>()

    /// Runs `body` in a new session, which then shuts down. Returns the session's requests for ACLs.
    @discardableResult
    private func session(
        user: String = "shop", deniesAnchors: Bool = false, _ body: (ZooKeeperClient) async throws -> Void
    ) async throws -> Int {
        var configuration = MemoryEnsemble.testConfiguration.logging(to: lines)
        configuration.credentials = [.digest(user: user, password: "test")]
        let reads = Counter()
        try await ensemble.with(configuration) { client, interceptor in
            interceptor.setRule { request in
                if case .getACL = request { reads.add() }
                if deniesAnchors, case .create(let path, _, _, _) = request, ChildName.isAnchor(String(path.name)) {
                    return .reject(.notAuthorized)
                }
                return .forward
            }
            try await body(client)
            await client.shutDown()
        }
        return reads.value
    }

    private func anchors(under parent: NodePath = NodePath(unchecked: "/p")) async throws -> [String] {
        var names: [String] = []
        try await session { names = try await $0.children(parent).filter { $0.hasPrefix("%") }.sorted() }
        return names
    }

    private func warnings() async -> [String] {
        await flushLog()
        return lines.all.filter { $0.contains("ZOOKEEPER-4689") }
    }

    @Test(arguments: Recipe.allCases) func eachLoginGetsOneAnchorUnderAParentWithAnotherACL(recipe: Recipe) async throws
    {
        try await session { try await $0.ensureExists("/p", mode: .persistent) }
        for (index, user) in ["shop", "shop", "next", "shop", "next"].enumerated() {
            try await session(user: user) { try await recipe.use("\(index)", $0) }
        }
        #expect(try await anchors() == ["%acl-0", "%acl-1"])
        try await session(user: "next") { client in
            let anchor = try await client.acl(of: "/p/%acl-1")
            #expect(anchor.acl == [.digest(user: "next", password: "test")] && anchor.stat.ephemeralOwner == 0)
        }
        #expect(await warnings() == [])
    }

    @Test(arguments: Recipe.allCases) func openACLNeedsNoRequest(recipe: Recipe) async throws {
        #expect(try await session { try await recipe.use("a", acl: [.open], $0) } == 0)
        #expect(try await anchors() == [])
    }

    @Test(arguments: Recipe.allCases) func parentWithTheSameACLNeedsNoAnchor(recipe: Recipe) async throws {
        try await session { client in
            try await client.ensureExists("/p", mode: .persistent, acl: [.creator])
            try await recipe.use("a", client)
        }
        #expect(try await anchors() == [])
    }

    @Test(arguments: Recipe.allCases) func sessionPaysOnceForAllKeysAndTenants(recipe: Recipe) async throws {
        let reads = try await session { client in
            for tenant in ["/p", "/q", "/r"] {
                try await client.ensureExists(tenant, mode: .persistent)
                for key in ["a", "b"] { try await recipe.use(key, in: tenant, client) }
            }
        }
        #expect(reads == 3)
    }

    @Test func addedCredentialGetsItsOwnAnchor() async throws {
        try await session { client in
            try await client.ensureExists("/p", mode: .persistent)
            try await Recipe.key.use("a", client)
            try await waitUntil { try await client.exists("/p/%acl-0") != nil }
            try await client.authenticate(.digest(user: "second", password: "test"))
            try await Recipe.key.use("b", client)
        }
        #expect(try await anchors() == ["%acl-0", "%acl-1"])
    }

    @Test func loginBeyondTheLimitStillLocksAndWarnsOnce() async throws {
        try await session { try await $0.ensureExists("/p", mode: .persistent) }
        for index in 0...ACLAnchors.maximumCount {
            try await session(user: "user\(index)") { client in
                for key in ["a", "b"] { try await Recipe.key.use(key, client) }
            }
        }
        #expect(try await anchors().count == ACLAnchors.maximumCount)
        #expect(await warnings().count == 1)
    }

    @Test func parentThatDeniesTheAnchorStillAllowsTheWorkAndWarnsOnce() async throws {
        try await session(deniesAnchors: true) { client in
            try await client.ensureExists("/p", mode: .persistent)
            for name in ["a", "b"] { try await Recipe.key.use(name, client) }
        }
        #expect(await warnings().count == 1)
    }

    @Test func sweepRemovalAndSearchOfAnotherLoginIgnoreTheAnchor() async throws {
        try await session { client in
            try await client.ensureExists("/p", mode: .persistent)
            try await Recipe.key.use("a", client)
        }
        try await session(user: "operator") { client in
            try await Recipe.key.use("b", acl: [.open], client)
            #expect(try await client.removeRunOnceResults(under: "/p", olderThan: .zero) == 0)
            #expect(try await client.searchLocks(under: .root) { _ in }.denied == [])
        }
        // With the open ACL, this session can read the anchor but would not recreate it.
        try await session { client in
            try await Recipe.key.use("c", acl: [.open], client)
            try await client.removeRunOnceResults(under: "/p", olderThan: .zero)
        }
        #expect(try await anchors() == ["%acl-0"])
    }

    @Test func privateResultNeedsNoAnchorAndNoRequestForOne() async throws {
        let reads = try await session {
            try await $0.runOnce("/p/monday/a", options: .init(acl: [.creator])).run { _ in }
        }
        #expect(reads == 0)
        #expect(try await anchors() == [])
    }

    /// Version 0.9.1 created these under the first component of a result's path, or under the result's parent.
    @Test(arguments: ["shop", "operator"]) func anchorsOfResultsDisturbNoListingSearchOrRemoval(user: String)
        async throws
    {
        try await session { client in
            try await client.runOnce("/p/monday/a").run { _ in }
            for parent in ["/p", "/p/monday"] { try await client.create("\(parent)/%acl-0", acl: [.creator]) }
        }
        try await session(user: user) { client in
            let search = try await client.searchLocks(under: .root) { _ in }
            #expect(search.denied == [] && search.locks == [])
            #expect(try await client.deadlocks(under: .root) == DeadlockReport())
            #expect(try await client.removeRunOnceResults(under: "/p", olderThan: .zero) == 0)
            try await waitUntil { try await client.removeRunOnceResults(under: "/p/monday", olderThan: .zero) == 1 }
        }
        #expect(try await anchors() == ["%acl-0"])
        #expect(try await anchors(under: NodePath(unchecked: "/p/monday")) == ["%acl-0"])
    }

    /// The manual recommends this against the snapshot replay bug.
    @Test func persistentPathOfAKeyOrStripeIsNeverRecreated() async throws {
        var created: [NodePath: Int64] = [:]
        for _ in 0..<3 {
            try await session { client in
                let (keys, stripes) = (try client.keyedLock("/keys"), try client.stripedLock("/stripes", stripes: 4))
                let paths = [try keys.path(of: "a"), stripes.path(of: "a")]
                for path in paths where created[path] == nil {
                    try await client.ensureExists(path, mode: .persistent, acl: keys.options.acl)
                }
                try await keys.withLocks(["a", "b"]) { _ in }
                let held = try await keys.acquire("a")
                async let waiter: Void = keys.withLock("a") { _ in }
                try await waitForChildren(of: paths[0], client, count: 2)
                await held.release()
                try await waiter
                try await stripes.withLock("a") { _ in }
                for path in paths {
                    let czxid = try #require(await client.exists(path)).czxid
                    #expect(created.updateValue(czxid, forKey: path) ?? czxid == czxid)
                }
            }
        }
    }
}
