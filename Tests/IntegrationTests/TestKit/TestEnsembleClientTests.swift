import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

extension TestEnsembleTests {
    /// Tests how client sessions behave when members fail.
    @Suite struct Clients {
        /// Allows 80 s sessions, whose leases outlast a restart of all members even if it takes ten seconds.
        private static let configuration = {
            var configuration = TestEnsemble.Configuration()
            configuration.tickTime = .seconds(4)
            return configuration
        }()

        @Test func `A session and its ephemeral znodes survive a leader crash`() async throws {
            try await TestEnsemble.with { ensemble in
                try await ZooKeeperClient.with(.ensemble(ensemble)) { client in
                    let session = try #require(client.sessionID)
                    let path = try NodePath("/mine")
                    try await client.create(path, mode: .ephemeral)
                    let states = client.states
                    let leader = try await ensemble.leader()
                    try await timing("Time from killing the leader to the next write") {
                        try await leader.kill()
                        // No member serves clients without a leader, so the connection drops whichever member it used.
                        _ = await first(of: states) { $0 == .suspended }
                        _ = await first(of: states) { $0 == .connected }
                        try await client.set(path, data: [1])
                    }
                    #expect(client.sessionID == session)
                    #expect(client.connectedServer != leader.connectString)
                    let stat = try #require(try await client.exists(path))
                    #expect(stat.ephemeralOwner == session)
                    // The session also survives the killed member rejoining the ensemble.
                    try await leader.restart()
                    #expect(try await client.exists(path)?.ephemeralOwner == session)
                    #expect(client.sessionID == session)
                }
            }
        }

        /// A paused member still accepts connections. A client that tried it a second time would have no time left to
        /// reach another member.
        @Test(.toleratesSchedulingDelay(upTo: .seconds(1))) func `Sessions survive a paused member`() async throws {
            try await TestEnsemble.with { ensemble in
                var clients: [ZooKeeperClient] = []
                for _ in 0..<12 {
                    let configuration = ZooKeeperClient.Configuration.quiet(
                        ensemble.connectString, sessionTimeout: .seconds(12))
                    clients.append(try await .connect(configuration))
                }
                let leader = try await ensemble.leader()
                let frozen = try #require(
                    ensemble.members.first { member in
                        member !== leader && clients.contains { $0.connectedServer == member.connectString }
                    })
                let sessions = clients.map(\.sessionID)
                try frozen.pause()
                for client in clients {
                    _ = await first(of: client.states) { _ in client.connectedServer != frozen.connectString }
                    _ = await first(of: client.states) { $0 == .connected }
                }
                #expect(clients.map(\.sessionID) == sessions, .timing)
                #expect(clients.allSatisfy { $0.connectedServer != frozen.connectString }, .timing)
                try frozen.resume()
                for client in clients { await client.close() }
            }
        }

        /// All members share one host, and the C client compares only hosts.
        @Test func `A client leaves a member that is removed from its server list`() async throws {
            try await TestEnsemble.with { ensemble in
                try await ZooKeeperClient.with(.ensemble(ensemble)) { client in
                    let session = client.sessionID
                    let server = try #require(client.connectedServer)
                    let others = ensemble.members.map(\.connectString).filter { $0 != server }
                    #expect(others.count == 2)
                    try await client.updateServers(others.joined(separator: ","))
                    try await waitUntil(within: .seconds(30)) { client.connectedServer.map(others.contains) ?? false }
                    _ = try await client.children(.root)
                    #expect(client.sessionID == session)
                }
            }
        }

        @Test func `Sessions, ephemeral znodes and watches survive a restart of all members`() async throws {
            try await TestEnsemble.with { ensemble in
                try await ZooKeeperClient.with(.ensemble(ensemble)) { client in
                    let session = try #require(client.sessionID)
                    let ephemeral = try NodePath("/mine")
                    let watched = try NodePath("/watched")
                    try await client.create(ephemeral, mode: .ephemeral)
                    try await client.create(watched)
                    let watch = try await client.getAndWatch(watched).watch
                    try await restartAll(ensemble, client)

                    #expect(client.sessionID == session)
                    #expect(try await client.exists(ephemeral)?.ephemeralOwner == session)
                    // A change by another session triggers the watch that was set before the restart.
                    try await ZooKeeperClient.with(.ensemble(ensemble)) { other in
                        _ = try await other.set(watched, data: [1])
                    }
                    #expect(try await watch.event() == WatchEvent(.dataChanged, path: watched))
                }
            }
        }

        @Test func `A lock's holder and queue survive a restart of all members`() async throws {
            try await TestEnsemble.with(configuration: Self.configuration) { ensemble in
                var waiting: [ZooKeeperClient] = []
                for _ in 0..<5 { waiting.append(try await .connect(.ensemble(ensemble))) }
                try await ZooKeeperClient.with(.ensemble(ensemble)) { client in
                    let lock = try client.lock("/lock")
                    let lease = try await lock.acquire()
                    let grants = Recorder<Grant>()
                    var tasks: [Task<Void, any Error>] = []
                    for (number, other) in waiting.enumerated() {
                        let theirs = try other.lock("/lock")
                        tasks.append(
                            Task {
                                try await theirs.withLock { lease in
                                    _ = grants.append(Grant(waiter: number, token: lease.fencingToken))
                                }
                            }
                        )
                        try await waitForChildren(of: lock, count: number + 2)
                    }
                    let queue = Set(try await client.children(lock.path))
                    try await restartAll(ensemble, client)

                    try lease.checkHeld()
                    #expect(Set(try await client.children(lock.path)) == queue)
                    #expect(grants.all.isEmpty)
                    await lease.release()
                    try await timing("Time to grant the lock to five waiters") {
                        for task in tasks { try await task.value }
                    }
                    #expect(grants.all.map(\.waiter) == [0, 1, 2, 3, 4])
                    let tokens = [lease.fencingToken] + grants.all.map(\.token)
                    #expect(zip(tokens, tokens.dropFirst()).allSatisfy { $0 < $1 })
                    // This client's member may apply the last deletion later than the member that received the request.
                    try await expectNoChildren(at: lock.path, client)
                }
                for client in waiting { await client.close() }
            }
        }

        private struct Grant: Sendable {
            var waiter: Int
            var token: FencingToken
        }

        /// Stops and restarts all members, and returns once the client has reconnected.
        private func restartAll(_ ensemble: TestEnsemble, _ client: ZooKeeperClient) async throws {
            let states = client.states
            try await timing("Time to restart all members and reconnect") {
                await timing("Time to stop all members") { await ensemble.stop() }
                try await timing("Time to start all members") { try await ensemble.start() }
                _ = await first(of: states) { $0 == .suspended }
                let next = await first(of: states) { $0 != .suspended }
                #expect(next == .connected)
            }
        }
    }
}

extension ZooKeeperClient.Configuration {
    /// Returns a configuration with the longest session timeout that the ensemble allows, to survive member failures.
    fileprivate static func ensemble(_ ensemble: TestEnsemble) -> Self {
        quiet(ensemble.connectString).with(sessionTimeout: ensemble.tickTime * 20)
    }
}
