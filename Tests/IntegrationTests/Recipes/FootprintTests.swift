import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Runs every ``Footprint`` on a tree that an application has prepared, and compares the whole tree before, during and
/// after the call with the manual's table in `StoredZnodes.md`.
@Suite(.startsServers) struct FootprintTests {
    /// What a write to a znode, or to its list of children, changes.
    struct Versions: Equatable {
        var czxid: Int64
        var data: Int32
        var acl: Int32
        var children: Int32
    }

    /// The recipes get a path below `ancestor`, which is missing.
    static let (ancestor, path) = ("/tenants/acme/jobs", "/tenants/acme/jobs/work")
    static let prepared = ["/tenants", "/tenants/acme", "/tenants/acme/settings", "/tenants/globex"]

    @Test func eachOutcomeLeavesOnlyTheDocumentedZnodes() async throws {
        try await check(Footprint.all.flatMap { footprint in footprint.outcomes.map { (footprint, [$0]) } })
    }

    @Test func twentySessionsLeaveNoMoreThanOne() async throws {
        try await check(
            Footprint.all.map { footprint in
                (footprint, (0..<20).map { footprint.outcomes[$0 % footprint.outcomes.count] })
            })
    }

    /// A chroot whose calls have ended, and the znodes that it must have once the server has deleted its empty containers.
    private struct Remains: Sendable {
        var name: String
        var configuration: ZooKeeperClient.Configuration
        var expected: Set<String>
        var ignored: Set<String>
    }

    /// Gives each case its own chroot, with an open and a private ACL.
    private func check(_ cases: [(footprint: Footprint, sessions: [Footprint.Outcome])]) async throws {
        var settings = TestServer.Configuration()
        // A call fails if its new path is deleted ten times before it can use it, so this must exceed many round trips.
        settings.containerCheckInterval = .seconds(2)
        settings.jvmOptions = ["-Dznode.container.maxPerMinute=1000000"]
        settings.additionalSettings["maxSessionTimeout"] = "600000"
        try await TestServer.with(settings) { server in
            let all = try await withThrowingTaskGroup(of: [Remains].self) { group in
                var all: [Remains] = []
                for (index, (footprint, sessions)) in cases.enumerated() {
                    if index >= 4 { all += try await group.next() ?? [] }
                    group.addTask {
                        let open = try await run(footprint, sessions, false, under: "/\(index)-open", server)
                        return [open, try await run(footprint, sessions, true, under: "/\(index)-private", server)]
                    }
                }
                return try await group.reduce(all, +)
            }
            #expect(all.count == 2 * cases.count)
            try await ZooKeeperClient.with(Self.configuration(server.connectString)) {
                try await waitForContainerRemoval($0)
            }
            for remains in all { try await check(remains) }
        }
    }

    private static func configuration(_ servers: String) -> ZooKeeperClient.Configuration {
        var configuration = ZooKeeperClient.Configuration.quiet(servers, sessionTimeout: .seconds(600))
        configuration.credentials = [.digest(user: "shop", password: "test")]
        configuration.requestTimeout = .seconds(120)
        return configuration
    }

    /// Runs the sessions in turn, and checks that none writes outside the recipe's path.
    private func run(
        _ footprint: Footprint, _ sessions: [Footprint.Outcome], _ isPrivate: Bool, under root: String,
        _ server: TestServer
    ) async throws -> Remains {
        let name = "\(footprint.name), \(isPrivate ? "private" : "open"), \(Set(sessions))"
        try await ZooKeeperClient.with(.quiet(server.connectString)) { _ = try await $0.create(root) }
        let configuration = Self.configuration(server.connectString + root)
        return try await ZooKeeperClient.with(configuration) { reader in
            for path in Self.prepared { try await reader.create(path, data: path.hasSuffix("settings") ? [1] : []) }
            let before = try await tree(reader)
            @Sendable func expectNoWriteOutside(_ stage: String) async throws {
                var outside = try await tree(reader).filter { !"\($0.key)/".hasPrefix("\(Self.path)/") }
                if let ancestor = outside.removeValue(forKey: Self.ancestor) {
                    #expect(ancestor.data == 0 && ancestor.acl == 0, "\(name), \(stage)")
                }
                // The chroot has the open ACL, so only a private one needs an anchor.
                if isPrivate {
                    if let anchor = outside.keys.first(where: Self.isAnchor) { outside[anchor] = nil }
                    outside["/"]?.children = before["/"]?.children ?? 0
                }
                // Otherwise only this znode may get a child. The others' versions also show children that were deleted again.
                outside["/tenants/acme"]?.children = before["/tenants/acme"]?.children ?? 0
                let changed = Set(outside.keys).union(before.keys).filter { outside[$0] != before[$0] }
                #expect(changed == [], "\(name), \(stage)")
            }
            for outcome in sessions {
                let use = Footprint.Use(configuration: configuration, isPrivate: isPrivate, outcome: outcome) {
                    try await expectNoWriteOutside("during the call")
                }
                do { try await footprint.run(use) } catch { Issue.record("\(name): \(error)") }
            }
            try await expectNoWriteOutside("after the call")

            let outcome = try #require(sessions.last)
            let needsRemoval = footprint.startsResult && outcome == .loss
            if needsRemoval { try await reader.removeRunOnceResults(under: Self.path, olderThan: .zero) }
            let recordsOfFailure = [.error, .loss].contains(outcome) ? footprint.recordsOfFailure : nil
            let records = needsRemoval ? [] : (recordsOfFailure ?? footprint.records).map { Self.path + $0 }
            let abandonedKeys = outcome == .loss ? footprint.keys.map { Self.path + $0 } : []
            return Remains(
                name: name, configuration: configuration,
                expected: Set(records.isEmpty ? [] : [Self.ancestor, Self.path] + records),
                ignored: Set(before.keys).union(abandonedKeys))
        }
    }

    private func check(_ remains: Remains) async throws {
        let paths = try await ZooKeeperClient.with(remains.configuration) { try await tree($0).keys }
        let remaining = paths.filter { !remains.ignored.contains($0) && !Self.isAnchor($0) }
            // A reservation has a random name.
            .map { $0.hasSuffix("-permits-1-0000000000") ? Self.path + "/reserve" : $0 }
        #expect(remaining.sorted() == remains.expected.sorted(), "\(remains.name)")
    }

    private static func isAnchor(_ path: String) -> Bool { ChildName(String(path.dropFirst())) == .anchor }

    /// The server removes one level of containers at each check, so a deeper chain outlasts those of any recipe.
    private func waitForContainerRemoval(_ client: ZooKeeperClient) async throws {
        let leaf = "/chain/1/2/3/4/5/leaf"
        try await client.ensureExists(leaf, mode: .container)
        try await client.delete(leaf)
        try await waitUntil(every: .milliseconds(100)) { try await client.exists("/chain") == nil }
    }

    private func tree(_ client: ZooKeeperClient, at path: String = "/") async throws -> [String: Versions] {
        guard let stat = try await client.exists(path) else { return [:] }
        var tree = [path: Versions(czxid: stat.czxid, data: stat.version, acl: stat.aversion, children: stat.cversion)]
        for name in stat.numChildren > 0 ? try await client.childrenIfExists(path) ?? [] : [] {
            tree.merge(try await self.tree(client, at: (path == "/" ? "" : path) + "/" + name)) { first, _ in first }
        }
        return tree
    }
}
