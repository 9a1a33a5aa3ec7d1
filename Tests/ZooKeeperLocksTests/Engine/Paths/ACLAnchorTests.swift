import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Tests the znodes that keep an ACL in use while its paths are deleted and recreated (ZOOKEEPER-4689).
@Suite(.lightweight) struct ACLAnchorTests {
    private static let folder = NodePath(unchecked: "/zookeeper")
    private static let shop = [ACL.digest(user: "shop", password: "test")]

    private let ensemble = InterceptedEnsemble()
    private let lines = Recorder<String>()

    /// Runs `body` in a new session, which then shuts down. Returns the session's requests.
    @discardableResult
    private func session(
        user: String = "shop", losing isLost: @escaping @Sendable (Request) -> Bool = { _ in false },
        _ body: (ZooKeeperClient) async throws -> Void
    ) async throws -> [Request] {
        var configuration = MemoryEnsemble.testConfiguration.logging(to: lines)
        configuration.credentials = [.digest(user: user, password: "test")]
        let requests = Recorder<Request>()
        try await ensemble.with(configuration) { client, interceptor in
            interceptor.setRule { request in
                requests.append(request)
                return isLost(request) ? .lose : .forward
            }
            try await body(client)
            await client.shutDown()
        }
        return requests.all
    }

    private func anchors(under parent: NodePath = folder) async throws -> [String] {
        var names: [String] = []
        try await session { names = try await $0.children(parent).filter { $0.hasPrefix("%") }.sorted() }
        return names
    }

    private func warnings() async -> [String] {
        await flushLog()
        return lines.all.filter { $0.contains("ZOOKEEPER-4689") }
    }

    private func lock(_ path: String, _ client: ZooKeeperClient) async throws {
        try await PathRecipe.lock.run(at: path, acl: [.creator], on: client)
    }

    /// Returns the index of the first request that creates an anchor with this ACL.
    private func anchoring(of acl: [ACL], in requests: [Request]) throws -> Int {
        let index = requests.firstIndex { request in
            guard case .create(let path, _, .persistent, acl) = request else { return false }
            return ChildName(String(path.name)) == .anchor
        }
        return try #require(index)
    }

    private func deletion(of path: String, in requests: [Request]) throws -> Int {
        let index = requests.firstIndex { request in
            request.operations.contains { if case .delete(let node, _) = $0 { node.string == path } else { false } }
        }
        return try #require(index)
    }

    @Test(arguments: PathRecipe.allCases, [ACL.open, .creator])
    func anchorPrecedesEveryContainerWithItsACL(recipe: PathRecipe, entry: ACL) async throws {
        let requests = try await session { try await recipe.run(at: "/shop/work", acl: [entry], on: $0) }
        var containers = 0
        for case (let index, .create(_, _, .container, let acl)) in requests.enumerated() {
            containers += 1
            #expect(try anchoring(of: acl, in: requests) < index)
        }
        #expect(containers >= 2)
        #expect(try await anchors().count == (entry == .open ? 1 : 2))
        #expect(try await anchors(under: .root) == [])
        #expect(await warnings() == [])
    }

    @Test(arguments: [["a"], ["a", "b"]], [ACL.open, .creator])
    func anchorPrecedesTheDeletionOfAKey(keys: [String], entry: ACL) async throws {
        let requests = try await session { client in
            try await client.create("/p", acl: [.loopback])
            try await client.keyedLock("/p", options: .init(acl: [entry])).withLocks(keys) { _ in }
        }
        #expect(try anchoring(of: [entry], in: requests) < deletion(of: "/p/a", in: requests))
    }

    @Test func anchorPrecedesTheReplacementOfAPath() async throws {
        let requests = try await session { client in
            try await client.create("/p", acl: [.creator])
            for permits in [1, 2] { try await client.changePermits(of: "/p", to: permits) }
        }
        #expect(try anchoring(of: Self.shop, in: requests) < deletion(of: "/p", in: requests))
    }

    @Test func anchorPrecedesTheRenewalOfAPath() async throws {
        let requests = try await session { client in
            let (path, stat) = try await client.create("/p", acl: [.creator])
            await ensemble.age(path, to: SequenceNumber.renewalPoint + 1)
            try await lock("/p", client)
            try await waitUntil { try await client.exists(path)?.czxid != stat.czxid }
        }
        #expect(try anchoring(of: Self.shop, in: requests) < deletion(of: "/p", in: requests))
    }

    @Test func eachLoginGetsOneAnchorForAllItsSessionsAndPaths() async throws {
        for (index, user) in ["shop", "shop", "next", "shop", "next"].enumerated() {
            try await session(user: user) { try await lock("/\(index)", $0) }
        }
        #expect(try await anchors().count == 2)
    }

    @Test func sessionPaysOnceForAllItsPaths() async throws {
        func reads(paths: Int) async throws -> Int {
            let requests = try await session { client in
                for index in 0..<paths { try await lock("/\(paths)-\(index)", client) }
            }
            return requests.count { if case .getACL(let path) = $0 { path.parent == Self.folder } else { false } }
        }
        #expect(try await reads(paths: 1) == reads(paths: 5))
    }

    @Test func lockOnAnExistingPathNeedsNoAnchor() async throws {
        let requests = try await session { client in
            try await client.create("/p", acl: [.loopback])
            try await lock("/p", client)
        }
        #expect(!requests.contains { $0.path?.string.hasPrefix("/zookeeper") == true })
    }

    @Test func addedCredentialGetsItsOwnAnchor() async throws {
        try await session { client in
            try await lock("/a", client)
            try await client.authenticate(.digest(user: "second", password: "test"))
            try await lock("/b", client)
        }
        #expect(try await anchors().count == 2)
    }

    @Test func anchorGoesUnderTheTopmostZnodeThatAllowsIt() async throws {
        try await session(user: "admin") { client in
            try await client.ensureExists("/tenants/acme", mode: .persistent)
            for path in [Self.folder, .root] { try await client.setACL([.creator, .readable], of: path) }
        }
        for index in 0..<2 { try await session { try await lock("/tenants/acme/\(index)", $0) } }
        #expect(try await anchors(under: NodePath("/tenants")).count == 1)
        #expect(try await anchors(under: NodePath("/tenants/acme")) == [])
        #expect(await warnings() == [])
    }

    @Test func anchorUnderALocksPathSurvivesItsReplacementAndRenewal() async throws {
        try await session { client in
            let path = try NodePath("/rows")
            try await client.changeStripes(of: "/rows", to: 2, acl: [.loopback])
            let anchor = try await client.create("/rows/%acl-1", acl: [.creator]).path
            try await client.changeStripes(of: "/rows", to: 4)

            let czxid = try await client.exists(path)?.czxid
            await ensemble.age(path, to: SequenceNumber.renewalPoint + 1)
            try await lock("/rows", client)
            try await waitUntil(within: .seconds(30)) { try await client.exists(path)?.czxid != czxid }
            #expect(try await client.acl(of: anchor).acl == Self.shop)
        }
    }

    @Test(arguments: [ACL.open, .creator]) func chrootGetsAnAnchorUnlessItHasTheACLItself(entry: ACL) async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { _ = try await $0.create("/app") }
        var configuration = MemoryEnsemble.testConfiguration
        configuration.servers += "/app"
        configuration.credentials = [.digest(user: "shop", password: "test")]
        try await ensemble.with(configuration) { client in
            try await PathRecipe.lock.run(at: "/work", acl: [entry], on: client)
            #expect(
                try await client.children(.root).count(where: { ChildName($0) == .anchor }) == (entry == .open ? 0 : 1))
        }
        let outside = try await ensemble.with { try await $0.children(Self.folder) }
        #expect(outside.sorted() == ["config", "quota"])
    }

    @Test func loginThatFindsAllNamesTakenStillLocksAndWarnsOnce() async throws {
        try await session { client in
            for index in 0..<1024 { try await client.create(Self.folder.appending(unchecked: "%acl-\(index)")) }
            for path in ["/a", "/b"] { try await lock(path, client) }
        }
        #expect(try await anchors().count == 1024)
        #expect(await warnings().count == 1)
    }

    @Test(arguments: 1...5) func searchThatLosesARequestStillLeavesOnlyTheAnchor(step: Int) async throws {
        let requests = Counter()
        try await session { request in
            request.path?.parent == Self.folder && requests.add() == step
        } _: { client in
            try await lock("/a", client)
            #expect(try await client.children(Self.folder).count { $0.hasPrefix("%") } == 1)
        }
        #expect(requests.value >= step)
    }

    @Test func sweepRemovalAndSearchOfAnotherLoginIgnoreAnAnchor() async throws {
        try await session { try await $0.ensureExists("/p/%acl-0", mode: .persistent, acl: [.creator]) }
        for user in ["operator", "shop"] {
            try await session(user: user) { client in
                try await client.keyedLock("/p").withLock("a") { _ in }
                #expect(try await client.removeRunOnceResults(under: "/p", olderThan: .zero) == 0)
                #expect(try await client.searchLocks(under: .root) { _ in }.denied == [])
            }
        }
        #expect(try await anchors(under: NodePath("/p")) == ["%acl-0"])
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
        #expect(try await anchors(under: NodePath(unchecked: "/p")) == ["%acl-0"])
        #expect(try await anchors(under: NodePath(unchecked: "/p/monday")) == ["%acl-0"])
    }

    /// The manual recommends this for a lock that is shared with other libraries.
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
