import TestSupport
import Testing
import ZooKeeper
import ZooKeeperFaultKit
import ZooKeeperTestKit

extension FaultTests {
    /// Tests each fault that the proxy can inject between a real client and a real server.
    @Suite(.startsIdleServers, .serialized) struct ClientProxy {
        /// Runs `body` with a server, a proxy in front of it, a client that goes through the proxy and one that does not.
        private func withClients(
            sessionTimeout: Duration = .seconds(6),
            _ body: (FaultProxy, _ client: ZooKeeperClient, _ direct: ZooKeeperClient) async throws -> Void
        ) async throws {
            try await TestServer.with { server in
                try await ZooKeeperClient.with(.quiet(server.connectString)) { direct in
                    try await server.withFirstConnection(
                        .quiet(server.connectString, sessionTimeout: sessionTimeout)
                    ) { proxy, client in try await body(proxy, client, direct) }
                }
            }
        }

        private let path: NodePath
        init() throws { path = try NodePath("/node") }

        @Test func `The proxy forwards all traffic when no fault is injected`() async throws {
            try await TestServer.with { server in
                // A server that has just started may miss a connection attempt.
                _ = try await ZooKeeperClient.with(.quiet(server.connectString)) { try await $0.exists(.root) }
                try await FaultProxy.with(to: server) { proxy in
                    let events = proxy.events
                    try await ZooKeeperClient.with(.quiet(proxy.connectString)) { client in
                        try await client.create(path, data: [UInt8](repeating: 7, count: 500_000))
                        let (data, _, watch) = try await client.getAndWatch(path)
                        #expect(data == [UInt8](repeating: 7, count: 500_000))
                        try await client.delete(path)
                        let event = try await watch.event()
                        #expect(event == WatchEvent(.deleted, path: path))
                    }
                    let forwarded = await first(of: events) { $0 == .watchEvent(connection: 1) }
                    #expect(forwarded != nil)
                    let closed = await first(of: events) { $0 == .closed(connection: 1) }
                    #expect(closed != nil)
                    let counters = proxy.counters
                    print("A client that wrote and read 500 kB: \(counters)")
                    // Expect replies to the client's initial request and to create, get, delete and close.
                    #expect(counters.replies >= 4)
                    #expect(counters.bytesToServer > 500_000 && counters.bytesToClient > 500_000)
                    #expect(counters.connections == 1 && counters.openConnections == 0)
                }
            }
        }

        @Test(arguments: [false, true]) func `A client reconnects with the same session after its connection is cut`(
            reset: Bool
        ) async throws {
            try await withClients { proxy, client, _ in
                let session = client.sessionID
                try await client.create(path, mode: .ephemeral)
                let states = client.states
                try await timing("Connected again after a cut (reset: \(reset))") {
                    await proxy.cut(reset: reset)
                    _ = await first(of: states) { $0 == .suspended }
                    _ = await first(of: states) { $0 == .connected }
                    _ = try await client.get(path)
                }
                #expect(client.sessionID == session)
                #expect(proxy.counters.connections == 2)
            }
        }

        /// The C client (3.8.0) re-registers its watches only when it next sends a packet, however late that is.
        @Test func `A watch is re-registered immediately after a reconnect`() async throws {
            // The session sends a renewal request about every 1/8 of this timeout.
            let timeout = Duration.seconds(9)
            try await withClients(sessionTimeout: timeout) { proxy, client, direct in
                try await client.create(path)
                let watch = try await client.getAndWatch(path).watch
                let states = client.states
                await proxy.delay(.milliseconds(50))
                await proxy.cut()
                _ = await first(of: states) { $0 == .suspended }
                _ = await first(of: states) { $0 == .connected }
                let start = ContinuousClock.now
                try await direct.delete(path)
                let event = try await watch.event()
                #expect(event.kind == .deleted)
                let wait = ContinuousClock.now - start
                print("A watch fired \(wait.milliseconds) ms after a reconnect")
                #expect(wait < timeout / 9)
            }
        }

        @Test(arguments: [FaultProxy.Refusal.atConnect, .afterAccept])
        func `A refused client reconnects once the proxy accepts connections`(refusal: FaultProxy.Refusal) async throws
        {
            try await withClients(sessionTimeout: .seconds(10)) { proxy, client, _ in
                let session = client.sessionID
                let states = client.states
                let events = proxy.events
                await proxy.refuse(refusal)
                // Existing connections are unaffected.
                try await client.create(path, mode: .ephemeral)
                await proxy.cut()
                _ = await first(of: states) { $0 == .suspended }
                if refusal == .afterAccept { _ = await first(of: events) { $0 == .refused } }
                #expect(proxy.counters.connections == 1)
                await proxy.accept()
                _ = await first(of: states) { $0 == .connected }
                _ = try await client.get(path)
                #expect(client.sessionID == session)
                #expect(proxy.counters.connections == 2)
            }
        }

        @Test func `A delay affects every response until it is removed`() async throws {
            try await withClients { proxy, client, _ in
                try await client.create(path)
                await proxy.delay(.milliseconds(150), jitter: .milliseconds(50))
                for _ in 0..<3 {
                    let start = ContinuousClock.now
                    _ = try await client.get(path)
                    let time = ContinuousClock.now - start
                    print("Response delayed by 150 to 200 ms each way: \(time.milliseconds) ms")
                    #expect(time >= .milliseconds(300))
                }
                await proxy.delay(.seconds(1), .toClient)
                await proxy.delay(.zero, .toServer)
                let oneWay = try await timing("Response delayed by 1 s one way") {
                    let start = ContinuousClock.now
                    _ = try await client.get(path)
                    return ContinuousClock.now - start
                }
                #expect(oneWay >= .seconds(1) && oneWay < .seconds(2))
                await proxy.pass()
                #expect(proxy.counters.connections == 1)
                #expect(client.state == .connected)
            }
        }

        @Test func `A bandwidth limit slows down a large request`() async throws {
            try await withClients { proxy, client, _ in
                await proxy.limit(bytesPerSecond: 100_000, .toServer)
                let start = ContinuousClock.now
                try await client.create(path, data: [UInt8](repeating: 1, count: 50_000))
                let time = ContinuousClock.now - start
                print("50 kB at 100 kB/s: \(time.milliseconds) ms")
                #expect(time >= .milliseconds(500))
                #expect(proxy.counters.connections == 1)
            }
        }

        @Test func `A request frozen in transit is executed after the thaw`() async throws {
            try await withClients { proxy, client, direct in
                await proxy.freeze(.toServer)
                let request = Task { try await client.create(path) }
                // The client tolerates a frozen connection until 2/3 of the session timeout has passed.
                try await Task.sleep(for: .milliseconds(200))
                #expect(try await direct.exists(path) == nil)
                #expect(client.state == .connected)
                await proxy.thaw(.toServer)
                _ = try await request.value
                #expect(try await direct.exists(path) != nil)
                #expect(proxy.counters.connections == 1)
            }
        }

        @Test(.toleratesSchedulingDelay(upTo: .milliseconds(300)))
        func `Closing directly after a server update ends the session`() async throws {
            try await withClients { proxy, _, direct in
                for _ in 0..<20 {
                    let client = try await ZooKeeperClient.connect(.quiet(proxy.connectString))
                    let node = try await client.create(path, mode: .ephemeralSequential).path
                    try await client.updateServers(direct.configuration.servers)
                    await client.close()
                    try await direct.sync()
                    #expect(try await direct.exists(node) == nil, .timing)
                }
            }
        }

        @Test func `A request frozen in transit is never executed if the connection is cut`() async throws {
            try await withClients { proxy, client, direct in
                await proxy.freeze(.toServer, on: .open)
                let request = Task.immediate { try await client.create(path) }
                try await Task.sleep(for: .milliseconds(200))
                await proxy.cut()
                let error = await #expect(throws: ZooKeeperError.self) { try await request.value }
                #expect(error?.outcomeIsUnknown == true)
                // Only the open connection was frozen.
                try await client.sync()
                #expect(try await direct.exists(path) == nil)
            }
        }

        @Test func `A response frozen in transit is delivered after the thaw`() async throws {
            try await withClients { proxy, client, direct in
                await proxy.freeze(.toClient)
                let (watching, watch) = try await direct.existsAndWatch(path)
                #expect(watching == nil)
                let request = Task { try await client.create(path) }
                let event = try await watch.event()
                #expect(event == WatchEvent(.created, path: path))
                await proxy.thaw()
                let created = try await request.value
                #expect(created.path == path)
                #expect(proxy.counters.connections == 1)
            }
        }

        @Test func `A client frozen in both directions closes its connection but keeps its session`() async throws {
            try await withClients(sessionTimeout: .seconds(10)) { proxy, client, direct in
                let session = client.sessionID
                try await client.create(path, mode: .ephemeral)
                let states = client.states
                await timing("Closing a frozen connection (timeout 10 s)") {
                    await proxy.freeze()
                    _ = await first(of: states) { $0 == .suspended }
                }
                #expect(try await direct.exists(path) != nil)
                await proxy.pass()
                _ = await first(of: states) { $0 == .connected }
                #expect(client.sessionID == session)
                #expect(try await client.exists(path) != nil)
            }
        }
    }
}
