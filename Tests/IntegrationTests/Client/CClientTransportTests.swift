#if CTransport || !NIOTransport
import CZooKeeper
import TestSupport
import Testing
@testable import ZooKeeper
import ZooKeeperTestKit

/// How the C client misbehaves when it is called at the wrong moment, and how the transport guards against that.
@Suite(.startsIdleServers, .needsCClient("it tests the C client's own behaviour"))
struct CClientTransportTests {
    private static let isThreaded = (try? CClient.opened().isThreaded) ?? true

    /// Regression test for a double free. When the session has expired, `zoo_amulti` in 3.8.0 frees an operation's path
    /// twice, or frees a path that it never allocated.
    @Test(arguments: [1, 3]) func transactionInExpiredSessionIsRejected(operations: Int) async throws {
        try await SharedServer.withRoot { configuration in
            let server = try await SharedServer.server.value
            try await ZooKeeperClient.with(configuration) { client in
                let session = try #require(client.keeper.currentSession)
                let transport = try #require(session.transport.cClient)
                let rejection = Promise<TransportError?>()
                _ = session.observe { event in
                    // The C client has reported the expiry, but its handle stays valid until the observers have
                    // returned.
                    guard case .ended = event else { return }
                    let checks = (0..<operations).map { number in
                        Transaction.Operation.check(NodePath(unchecked: "/n\(number)"), version: nil)
                    }
                    rejection.resolve(transport.submit(.commit(checks), RequestID(key: 1 << 40)))
                }
                try await server.expireSession(of: client)
                let error = try #require(await rejection.value())
                #expect(error.code == .sessionExpired)
                #expect(!error.mayBeExecuted)
            }
        }
    }

    /// If the C client cannot send a credential, it returns an error but keeps the credential and completes the request
    /// later.
    @Test func resetWhileSendingCredentialDoesNotBlockRequests() async throws {
        // A handshake response with a ten-second timeout and no session ID.
        let answer = [0, 0, 0, 37, 0, 0, 0, 0, 0, 0, 0x27, 0x10] + [UInt8](repeating: 0, count: 8) + [0, 0, 0, 16]
        let behaviour = FakePeer.Behaviour(
            testDescription: "resets", response: answer + [UInt8](repeating: 0, count: 17), closes: true, resets: true)
        let server = try await SharedServer.server.value
        try await FakePeer.with(behaviour) { peer in
            while peer.connections == 0 {
                var configuration = ZooKeeperClient.Configuration.quiet("\(peer.connectString),\(server.connectString)")
                configuration.credentials = [.digest(user: "shop", password: "secret")]
                try await ZooKeeperClient.with(configuration) { client in _ = try await client.children(.root) }
            }
        }
    }

    /// If a send fails, the C client closes the connection without notifying the pending requests or the session.
    @Test(.enabled(if: !isThreaded, "the multi-threaded build sends on another thread"))
    func failedSendFailsPendingRequestsAndSuspendsSession() async throws {
        // The session timeout is long enough that none of the events below can be caused by a timeout.
        try await TestServer.withLongSessions { server, configuration in
            try await ZooKeeperClient.with(configuration) { client in
                let session = try #require(client.keeper.currentSession)
                let transport = try #require(session.transport.cClient)
                let states = client.states
                // Block the event loop, which would otherwise detect the lost connection first.
                let (latch, isBusy) = (Latch(), Promise<Void>())
                session.submit(.get(.root, watch: nil), deadline: .firm(after: .seconds(60))) { _ in
                    isBusy.resolve(())
                    latch.wait(atMost: .seconds(30))
                }
                await isBusy.value()
                try await server.kill()
                // The first request triggers a TCP reset, which makes the next send fail.
                var results: [Promise<RequestResult>] = []
                while transport.handle.withLock({ transport.c.zoo_state($0.pointer) == transport.c.ZOO_CONNECTED_STATE }
                ) {
                    let result = Promise<RequestResult>()
                    results.append(result)
                    session.submit(
                        .delete(NodePath(unchecked: "/n"), version: nil), deadline: .firm(after: .seconds(60))
                    ) {
                        result.resolve($0)
                    }
                }
                #expect(results.count > 1)
                latch.open()
                for result in results {
                    guard case .failure(let failure) = await result.value() else {
                        return #expect(Bool(false), "succeeded")
                    }
                    #expect(failure.code == .connectionLost)
                    #expect(failure.outcomeIsUnknown)
                }
                _ = await first(of: states) { $0 == .suspended }
                try await server.restart()
                _ = await first(of: states) { $0 == .connected }
                #expect(try await client.exists(.root) != nil)
                #expect(client.keeper.currentSession === session)
            }
        }
    }

    /// By itself, the C client would wait 20 s for the first server.
    @Test(.toleratesSchedulingDelay(upTo: .seconds(1))) func unresponsiveServerIsSkipped() async throws {
        let server = try await SharedServer.server.value
        try await connect { silent in [silent.connectString, server.connectString] }
    }

    @Test(.toleratesSchedulingDelay(upTo: .seconds(1))) func unresponsiveServerIsDroppedWhenHostsChange() async throws {
        let server = try await SharedServer.server.value
        try await connect { silent in
            [silent.connectString]
        } meanwhile: { silent, transport in
            await silent.firstConnection.value()
            transport.replaceTargets([ServerTarget(server.connectString)])
        }
    }

    @Test(.toleratesSchedulingDelay(upTo: .seconds(1))) func unresponsiveNewServerIsTriedOnlyOnce() async throws {
        let server = try await SharedServer.server.value
        try await connect(silentAt: "127.0.0.2") { _ in
            ["127.0.0.1:1"]
        } meanwhile: { silent, transport in
            transport.replaceTargets([ServerTarget(silent.connectString), ServerTarget(server.connectString)])
        }
    }

    /// Expects a session with a 30 s timeout to connect within 5 s, even though the first server in its list never
    /// responds.
    private func connect(
        silentAt host: String = "127.0.0.1", to hosts: (FakePeer) -> [String],
        meanwhile change: (FakePeer, CClientTransport) async throws -> Void = { _, _ in }
    ) async throws {
        try await FakePeer.with(.silent, host: host) { silent in
            let logger = ZooKeeperClient.Configuration.quiet("").logger
            let isConnected = Promise<Void>()
            let start = ContinuousClock.now
            let policy = ConnectionPolicy(targets: hosts(silent).map { ServerTarget($0) })
            let transport = try CClientTransport(CClientTransport.Endpoint(policy: policy), log: LogSink(logger))
            let session = try Session(over: transport, timeout: .seconds(30), logger: logger) { _, event in
                if case .connected = event { isConnected.resolve(()) }
            }
            try await change(silent, transport)
            await isConnected.value()
            #expect(silent.connections == 1, .timing)
            #expect(ContinuousClock.now - start < .seconds(5), .timing)
            session.end(.closed)
            await session.closed.value()
        }
    }
}
#endif
