import TestSupport
import Testing
@testable import ZooKeeper
import ZooKeeperTestKit

/// What the C client does when it is used at the wrong moment, and how it is kept from doing harm.
@Suite(.patient) struct BridgeTests {
    private static let isThreaded = (try? CClient.opened().isThreaded) ?? true

    /// Found as a double free: `zoo_amulti` of 3.8.0 frees the path of an operation a second time when the session is over, or one that
    /// it never had.
    @Test(arguments: [1, 3]) func aTransactionInASessionThatIsOverIsRefused(operations: Int) async throws {
        try await SharedServer.withRoot { configuration in
            let server = try await SharedServer.server.value
            try await ZooKeeperClient.with(configuration) { client in
                let session = try #require(client.keeper.currentSession)
                let bridge = try #require(session.carrier.bridge)
                let refusal = Promise<Refusal?>()
                _ = session.observe { event in
                    // The C client has told this, and its handle is there until the observers have returned.
                    guard case .ended = event else { return }
                    let checks = (0..<operations).map { number in
                        Transaction.Operation.check(NodePath(unchecked: "/n\(number)"), version: nil)
                    }
                    refusal.resolve(bridge.submit(.commit(checks), RequestID(key: 1 << 40)))
                }
                try await server.expireSession(of: client)
                let given = try #require(await refusal.value())
                #expect(given.code == .sessionExpired)
                #expect(!given.mayBeExecuted)
            }
        }
    }

    /// The C client keeps a credential that it cannot send, though it reports an error, and answers later.
    @Test func aCredentialThatMeetsAResetHoldsNothingUp() async throws {
        // To a handshake: ten seconds, and no session yet.
        let answer = [0, 0, 0, 37, 0, 0, 0, 0, 0, 0, 0x27, 0x10] + [UInt8](repeating: 0, count: 8) + [0, 0, 0, 16]
        let behaviour = FakePeer.Behaviour(
            testDescription: "resets", answer: answer + [UInt8](repeating: 0, count: 17), closes: true, resets: true)
        let server = try await SharedServer.server.value
        try await FakePeer.with(behaviour) { peer in
            while peer.connections == 0 {
                var configuration = ZooKeeperClient.Configuration.quiet("\(peer.connectString),\(server.connectString)")
                configuration.credentials = [.digest(user: "shop", password: "secret")]
                try await ZooKeeperClient.with(configuration) { client in _ = try await client.children(.root) }
            }
        }
    }

    /// The C client closes the connection when it cannot send, and tells nobody: neither those who wait for an answer nor the session.
    @Test(.enabled(if: !isThreaded, "the multi-threaded build sends on another thread"))
    func aConnectionThatIsFoundLostBySending() async throws {
        // So long a timeout that nothing below is found by waiting.
        try await TestServer.withPatience { server, configuration in
            try await ZooKeeperClient.with(configuration) { client in
                let session = try #require(client.keeper.currentSession)
                let bridge = try #require(session.carrier.bridge)
                let states = client.states
                // The event loop would be the first to notice.
                let (latch, isBusy) = (Latch(), Promise<Void>())
                session.submit(.get(.root, watch: nil), deadline: .now + .seconds(60)) { _ in
                    isBusy.resolve(())
                    latch.wait(atMost: .seconds(30))
                }
                await isBusy.value()
                try await server.kill()
                // The first one is answered by a reset, which the next one meets.
                var results: [Promise<RequestResult>] = []
                while !bridge.hasNoConnection {
                    let result = Promise<RequestResult>()
                    results.append(result)
                    session.submit(.delete(NodePath(unchecked: "/n"), version: nil), deadline: .now + .seconds(60)) {
                        result.resolve($0)
                    }
                }
                #expect(results.count > 1)
                latch.open()
                for result in results {
                    guard case .failure(let failure) = await result.value() else { return #expect(Bool(false), "done") }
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

    /// The C client would wait for the first one for 20 s.
    @Test(.allowsForLateness(of: .seconds(1))) func aServerThatDoesNotAnswerIsGivenUpForTheNext() async throws {
        let server = try await SharedServer.server.value
        try await connect { silent in [silent.connectString, server.connectString] }
    }

    @Test(.allowsForLateness(of: .seconds(1))) func aServerThatDoesNotAnswerIsReplaced() async throws {
        let server = try await SharedServer.server.value
        try await connect { silent in
            [silent.connectString]
        } meanwhile: { silent, bridge in
            await silent.isFound.value()
            bridge.setHosts([server.connectString])
        }
    }

    /// The C client would try all places of the new one first, which are four of seven. It compares no ports.
    @Test(
        .allowsForLateness(of: .seconds(1)),
        .enabled(if: !isThreaded, "the multi-threaded build may go back to the first place, one time in seven"))
    func aNewServerThatDoesNotAnswerIsTriedOnce() async throws {
        let server = try await SharedServer.server.value
        try await connect(silentAt: "127.0.0.2") { _ in
            ["127.0.0.1:1"]
        } meanwhile: { silent, bridge in
            bridge.setHosts([silent.connectString, server.connectString])
        }
    }

    /// Expects a session of 30 s to begin within 5 s, although the first server in its list never answers.
    private func connect(
        silentAt host: String = "127.0.0.1", to hosts: (FakePeer) -> [String],
        meanwhile change: (FakePeer, Bridge) async throws -> Void = { _, _ in }
    ) async throws {
        try await FakePeer.with(.silent, host: host) { silent in
            let logger = ZooKeeperClient.Configuration.quiet("").logger
            let isConnected = Promise<Void>()
            let start = ContinuousClock.now
            let bridge = try Bridge(Bridge.Endpoint(hosts: hosts(silent)), log: LogOutlet(logger))
            let session = try Session(over: .bridge(bridge), timeout: .seconds(30), logger: logger) { _, event in
                if case .connected = event { isConnected.resolve(()) }
            }
            try await change(silent, bridge)
            await isConnected.value()
            #expect(silent.connections == 1)
            #expect(ContinuousClock.now - start < .seconds(5))
            session.end(.closed)
            await session.closed.value()
        }
    }
}
