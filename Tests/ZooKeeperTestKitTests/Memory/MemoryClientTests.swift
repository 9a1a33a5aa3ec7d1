import TestSupport
import Testing
import ZooKeeper

@testable import ZooKeeperTestKit

/// Tests `MemoryEnsemble` through a client, with and without injected faults.
@Suite(.lightweight) struct MemoryClientTests {
    @Test func znodesAreCreatedReadChangedAndDeleted() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let path = try NodePath("/a")
            let (_, created) = try await client.create(path, data: [1, 2])
            let (data, stat) = try await client.get(path)
            #expect(data == [1, 2])
            #expect(stat == created)
            #expect(try await client.set(path, data: [], version: 0).version == 1)
            await expect(.badVersion) { try await client.delete(path, version: 0) }
            #expect(try await client.children(.root) == ["a", "zookeeper"])
            try await client.delete(path)
            await expect(.noNode) { try await client.get(path) }
        }
    }

    @Test func createRootCreatesChroot() async throws {
        let ensemble = MemoryEnsemble()
        var configuration = MemoryEnsemble.testConfiguration
        configuration.servers = "zk1:2181,zk2:2181/prod/shop"
        for _ in 0..<2 { try await ensemble.createRoot(configuration) }
        try await ensemble.with(configuration) { client in
            let root = try await client.exists(.root)
            #expect(root?.ephemeralOwner == 0 && root?.numChildren == 0)
        }
    }

    /// A lock holder's session sends check-only transactions as heartbeats, and these must not consume the drop.
    @Test func dropNextReplySkipsCheckOnlyTransactions() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            try await client.create(NodePath("/a"))
            try await ensemble.dropNextReply(of: client)
            var heartbeat = Transaction()
            heartbeat.check(try NodePath("/a"))
            try await client.commit(heartbeat)
            await expect(.connectionLost) { try await client.set(NodePath("/a"), data: [1]) }
            #expect(try await client.get(NodePath("/a")).data == [1])
        }
    }

    @Test func chrootHidesRestOfTree() async throws {
        let ensemble = MemoryEnsemble()
        var configuration = MemoryEnsemble.testConfiguration
        configuration.servers = "memory:2181/app"
        await expect(.chrootMissing) { try await ensemble.connect(configuration) }
        try await ensemble.with { outside in
            try await outside.create(NodePath("/app"))
            try await ensemble.with(configuration) { inside in
                let watch = try await inside.existsAndWatch(NodePath("/x")).watch
                let (path, _) = try await inside.create(NodePath("/x"))
                #expect(path.string == "/x")
                #expect(try await watch.event() == WatchEvent(.created, path: path))
                #expect(try await inside.children(.root) == ["x"])
                #expect(try await outside.exists(NodePath("/app/x")) != nil)
            }
        }
    }

    @Test func expiryDeletesEphemeralZnodesAndStartsNewSession() async throws {
        let ensemble = MemoryEnsemble()
        let other = try await ensemble.connect()
        try await ensemble.with { client in
            let path = try NodePath("/e")
            try await client.create(path, mode: .ephemeral)
            let watch = try await other.existsAndWatch(path).watch
            let (before, states) = (client.sessionID, client.states)
            try await ensemble.expireSession(of: client)
            #expect(try await other.exists(path) == nil)
            #expect(try await watch.event() == WatchEvent(.deleted, path: path))
            _ = await first(of: states) { $0 == .expired }
            _ = await first(of: states) { $0 == .connected }
            #expect(try await client.exists(path) == nil)
            #expect(client.sessionID != before)
        }
        await other.close()
    }

    /// Firing each overdue timer would take days.
    @Test func ensembleThatFellBehindCatchesUpAndExpiresOnlyDisconnectedSessions() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let (kept, gone, other) = (try NodePath("/kept"), try NodePath("/gone"), try await ensemble.connect())
            try await client.create(kept, mode: .ephemeral)
            try await other.create(gone, mode: .ephemeral)
            try await ensemble.disconnect(other)
            await ensemble.runtime.value { $0.advance(until: 1 << 40) }
            #expect(try await client.exists(kept) != nil)
            #expect(try await client.exists(gone) == nil)
            try await ensemble.reconnect(other)
            await other.close()
        }
    }

    @Test func sessionSurvivesBriefDisconnectAndReceivesMissedEvents() async throws {
        let ensemble = MemoryEnsemble()
        let other = try await ensemble.connect()
        try await ensemble.with { client in
            let (node, gone, new) = (try NodePath("/node"), try NodePath("/gone"), try NodePath("/new"))
            try await client.create(node)
            try await client.create(gone)
            let changed = try await client.getAndWatch(node).watch
            let deleted = try await client.childrenAndWatch(gone).watch
            let created = try await client.existsAndWatch(new).watch
            let children = try await client.childrenAndWatch(.root).watch
            let (session, states) = (client.sessionID, client.states)
            try await ensemble.disconnect(client)
            _ = await first(of: states) { $0 == .suspended }
            try await other.set(node, data: [1])
            try await other.delete(gone)
            try await other.create(new)
            try await ensemble.reconnect(client)
            #expect(try await changed.event().kind == .dataChanged)
            #expect(try await deleted.event().kind == .deleted)
            #expect(try await created.event().kind == .created)
            #expect(try await children.event().kind == .childrenChanged)
            #expect(client.sessionID == session)
        }
        await other.close()
    }

    /// A client that cannot reach a server for a long time probes with a second session, which must be blocked too.
    @Test func disconnectedClientCannotConnectWithProbeSession() async throws {
        let timeout = Duration.seconds(1)
        let ensemble = MemoryEnsemble(tickTime: timeout / 10)
        try await ensemble.with(.quiet("memory:2181", sessionTimeout: timeout)) { client in
            let states = client.states
            try await ensemble.disconnect(client)
            _ = await first(of: states) { $0 == .suspended }
            // A real sleep is needed to verify that nothing happens during this time.
            try await Task.sleep(for: timeout * 3)
            #expect(client.state == .suspended)
            try await ensemble.reconnect(client)
            #expect(await first(of: states) { _ in true } == .expired)
        }
    }

    @Test func droppedReplyReportsUnknownOutcome() async throws {
        let ensemble = MemoryEnsemble()
        try await ensemble.with { client in
            let path = try NodePath("/a")
            try await ensemble.dropNextReply(of: client)
            let error = await #expect(throws: ZooKeeperError.self) { try await client.create(path) }
            #expect(error?.code == .connectionLost)
            #expect(error?.outcomeIsUnknown == true)
            #expect(try await client.exists(path) != nil)
        }
    }

    @Test func emptyContainersAndExpiredTTLZnodesAreDeleted() async throws {
        let ensemble = MemoryEnsemble(
            tickTime: .milliseconds(20), containerCheckInterval: .milliseconds(50))
        try await ensemble.with { client in
            let (used, unused, brief) = (try NodePath("/used"), try NodePath("/unused"), try NodePath("/brief"))
            try await client.create(used, mode: .container)
            try await client.create(unused, mode: .container)
            let watch = try await client.existsAndWatch(used).watch
            try await client.create(brief, mode: .persistentWithTTL(.milliseconds(1)))
            // The znode may already have been deleted.
            for try await value in client.changes(of: brief) where value == nil { break }
            try await client.create(used.appending("child"))
            try await client.delete(used.appending("child"))
            #expect(try await watch.event().kind == .deleted)
            #expect(try await client.exists(unused) != nil)
        }
    }

    @Test func credentialsSurviveReconnect() async throws {
        let ensemble = MemoryEnsemble()
        var configuration = MemoryEnsemble.testConfiguration
        configuration.credentials = [.digest(user: "user", password: "secret")]
        let path = try NodePath("/mine")
        try await ensemble.with(configuration) { client in
            try await client.create(path, acl: [.creator])
            let states = client.states
            try await ensemble.disconnect(client)
            _ = await first(of: states) { $0 == .suspended }
            try await ensemble.reconnect(client)
            try await client.set(path, data: [1])
        }
        try await ensemble.with { client in await expect(.notAuthorized) { try await client.get(path) } }
    }

    /// An authentication failure ends the session, and the client continues with a new one.
    @Test func changeStreamContinuesAfterAuthenticationFailure() async throws {
        try await MemoryEnsemble().with { client in
            let path = try NodePath("/a")
            var changes = client.changes(of: path).makeAsyncIterator()
            if case .some(.some) = try await changes.next() { Issue.record("expected the znode not to exist yet") }
            let states = client.states
            await expect(.authenticationFailed) {
                try await client.authenticate(Credential(scheme: "nobody's", data: [1]))
            }
            _ = await first(of: states) { $0 == .authenticationFailed }
            try await client.create(path, data: [7])
            #expect(try await changes.next()??.data == [7])
        }
    }

    @Test func clientOfAnotherEnsembleIsRejected() async throws {
        let (one, other) = (MemoryEnsemble(), MemoryEnsemble())
        try await other.with { bystander in
            let session = bystander.sessionID
            try await one.with { client in
                await expect(.sessionExpired) { try await other.expireSession(of: client) }
                await client.close()
                await expect(.sessionExpired) { try await other.expireSession(of: client) }
            }
            #expect(try await bystander.exists(.root) != nil)
            #expect(bystander.sessionID == session)
        }
    }

    @Test func faultDirectlyAfterAnExpiryAppliesToTheNextSession() async throws {
        let ensemble = MemoryEnsemble()
        for _ in 0..<20 {
            try await ensemble.with { client in
                try await ensemble.expireSession(of: client)
                try await ensemble.disconnect(client)
                #expect(client.connectedServer == nil)
                try await ensemble.expireSession(of: client)
                try await ensemble.reconnect(client)
                try await ensemble.dropNextReply(of: client)
                await expect(.connectionLost) { try await client.create("/a", mode: .ephemeral) }
            }
        }
    }
}
